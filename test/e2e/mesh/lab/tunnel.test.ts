/** Agents beside `kg tunnel`, as the chart has them: what replacing either of them costs. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  allPairs,
  DEMO_KG_FLAGS,
  describeFailures,
  Lab,
  type LabHost,
  type Pod,
  waitForPaths,
} from "../../../../src/lab/index.ts";
import { twoPlaces } from "./two-places.ts";

/** A pod is there again after about this time. */
const REPLACED_MS = 1_500;

/** WireGuard repeats a first handshake that was lost after 5 s, and would call by itself after 15 s; the rest is for the process and the agent. */
const LONGEST_SILENCE_MS = 12_000;

describe("a mesh whose tunnels run beside the agents", () => {
  const kg = join(process.cwd(), "bin/kg");
  let lab: Lab;
  let north: Pod;
  let south: Pod;
  const startTunnel = (host: LabHost) => host.startDaemon("tunnel", [kg, "tunnel"]);

  before(async () => {
    lab = await Lab.start(twoPlaces("tunnel"), { program: join(process.cwd(), "dist/lab.cjs"), kg: [kg] });
    // The agents are first: they wait for the link.
    const [pods] = await Promise.all([
      lab.addPodOnEveryNode(),
      lab.startKg([...DEMO_KG_FLAGS, "--wireguard=tunnel"]),
    ]);
    const [first, second] = pods;
    assert.ok(first !== undefined && second !== undefined);
    [north, south] = [first, second];
  });
  after(() => lab?.stop());

  test("stands when the tunnels come, loses nothing when an agent is replaced, and is silent for seconds when a tunnel is", async () => {
    const [host, other] = lab.nodes;
    assert.ok(host !== undefined && other !== undefined);
    const [tunnel] = await Promise.all([startTunnel(host), startTunnel(other)]);
    const paths = await waitForPaths(allPairs([north, south]), { deadline: 60_000 });
    assert.equal(describeFailures(paths), "");

    const stream = await lab.stream(north, south.address);
    await host.stopKg();
    await sleep(REPLACED_MS);
    await host.startKg();
    await sleep(3_000);
    assert.equal((await stream.stop()).lost, 0);

    const next = await lab.stream(north, south.address);
    await tunnel.stop();
    const since = Date.now();
    await sleep(REPLACED_MS);
    await startTunnel(host);
    const again = await waitForPaths(allPairs([north, south]), { deadline: 60_000 });
    assert.equal(describeFailures(again), "");
    const silence = Date.now() - since;
    await next.discard();
    assert.ok(silence < LONGEST_SILENCE_MS, `${silence} ms`);
  });
});
