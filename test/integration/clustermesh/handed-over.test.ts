/** What the controller says and does while a mesh has no plan, or Peers change their owner. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { keyOf, sleep, until } from "./clusters.ts";
import { hasPeers, joining, putPeer, readyOf, uidsIn } from "./joining.ts";

describe("clustermesh", () => {
  const { joined, run } = joining();

  it("Peers of a mesh that is no more, whose owner somebody takes off one by one, are adopted: none is deleted", async () => {
    const { hub, b } = await joined(1, 6);
    const nodes = [1, 2, 3, 4, 5, 6].map((number) => `a-${number}`);
    const labels = { "kilo-clustermesh.io/mesh": "m", "kilo-clustermesh.io/source-cluster": "a" };
    for (const node of nodes)
      putPeer(b, `m--a--${node}`, keyOf(node), { ...labels, "kilomesh.io/owner": "gone" });
    const before = uidsIn(b);
    run(hub);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2", "m--b--b-3", "m--b--b-4", "m--b--b-5", "m--b--b-6"]);
    await sleep(500);
    for (const node of nodes) {
      putPeer(b, `m--a--${node}`, keyOf(node), labels);
      await sleep(70);
    }
    const owners = () => nodes.map((node) => b.peer(`m--a--${node}`)?.metadata.labels?.["kilomesh.io/owner"]);
    const { uid } = hub.mesh("m")?.metadata ?? {};
    await until("the owner", owners, (found) => found.every((owner) => owner === uid));
    assert.deepEqual(uidsIn(b), before);
  });

  it("a mesh that is deleted says so while a cluster is away", async () => {
    const { hub, b } = await joined(2);
    run(hub);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
    await b.api.pause("hang");
    await hub.removeMesh("m");
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ status }) => status === "False",
    );
    assert.match(ready.message, /its Peers are being removed/);
    await b.api.resume();
  });

  it("a mesh that is blocked still says which clusters answer", async () => {
    const { hub } = await joined();
    const mesh = hub.mesh("m");
    const [a, b] = mesh?.spec?.clusters ?? [];
    const spec = { clusters: [a, { ...b, allowedNetworks: ["nonsense"] }] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, spec })));
    run(hub);
    const reachable = () => {
      const clusters = hub.mesh("m")?.status?.clusters ?? [];
      return clusters.map(({ conditions }) => conditions?.find(({ type }) => type === "Reachable")?.status);
    };
    await until("what is reached", reachable, (found) => found.join() === "True,True");
  });
});
