import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type InputSketch, laptopPeer, planInput, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import type { Trace } from "../../mesh/trace/index.ts";
import { InputError } from "../../runtime/index.ts";
import { planQueries } from "./plans.ts";

const queries = (sketch: InputSketch = {}) =>
  planQueries(() => planInput("", { peers: [laptopPeer()], ...sketch }));
const way = ({ from, request }: Trace) => [from.name, ...request.hops.map(({ to }) => to.name)];

describe("the dashboard's trace", () => {
  it("follows the plan with and without a node", async () => {
    const { trace } = queries({ nodes: twoLocations({ a2: { endpoint: "198.51.100.2:51820" } }) });
    const ends = { from: "peer/lap", to: "node/a2" };
    assert.deepEqual(way(await trace(ends)), ["lap", "a1", "a2"]);
    assert.deepEqual(way(await trace({ ...ends, without: "a1" })), ["lap", "a2"]);
  });

  it("uses the pods of nodes whose internal IPs are not routed", async () => {
    const result = await queries({ options: { routeInternalIP: false } }).trace({
      from: "node/b1",
      to: "node/a2",
    });
    assert.deepEqual([result.reachable, way(result)], [true, ["on b1", "b1", "a1", "a2", "on a2"]]);
  });

  it("lets other work run, and plans a host once for each snapshot", async () => {
    const { own, ...rest } = planInput("", {});
    let plans = 0;
    // Each plan of a host copies `own`.
    const counted = Object.defineProperty({ ...own }, "plans", { enumerable: true, get: () => plans++ });
    const input = { ...rest, own: counted };
    const { trace } = planQueries(() => input);
    const plansAtTurns: number[] = [];
    const observe = () => plansAtTurns.push(plans) < 4 && setImmediate(observe);
    setImmediate(observe);
    await trace({ from: "node/a2", to: "node/b1" });
    await trace({ from: "node/b1", to: "node/a2" });
    assert.deepEqual([plansAtTurns, plans], [[0, 1, 2, 3], 3]);
  });

  it("keeps the traces with and without a node apart", async () => {
    const nodes = twoLocations({ a2: { endpoint: "198.51.100.2:51820" } });
    const input = planInput("", { nodes });
    const { trace } = planQueries(() => input);
    const lengths: number[] = [];
    for (const without of [undefined, "a1", undefined])
      lengths.push(way(await trace({ from: "node/b1", to: "node/a2", without })).length);
    assert.deepEqual(lengths, [3, 2, 3]);
  });

  it("does not reach a failed node on the same LAN", async () => {
    const { reachable, request } = await queries().trace({ from: "node/a2", to: "node/a1", without: "a1" });
    assert.deepEqual([reachable, request.reason], [false, "Node a1 has failed"]);
  });
});

it("the dashboard's queries reject unknown names, and wait for the first read", async () => {
  const { trace, forecast } = queries();
  for (const [query, message] of [
    [() => forecast({ node: "lap" }), /no Node is named "lap"/],
    [() => trace({ from: "node/a1", to: "node/b1", without: "x" }), /no Node is named "x"/],
    [() => trace({ from: "node/a1", to: "peer/a2" }), /no Peer is named "a2"/],
    [() => trace({ from: "a1", to: "node/b1" }), /neither node\/NAME nor peer\/NAME/],
    [() => planQueries(() => undefined).forecast({ node: "a1" }), /not been read yet/],
  ] as const)
    await assert.rejects(query, (error) => error instanceof InputError && message.test(error.message));
});
