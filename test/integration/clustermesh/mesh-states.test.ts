import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { keyOf, sleep, until } from "./clusters.ts";
import { peerUids, putPeer, untilPeers, untilReady, untilUnready, useMeshFixture } from "./fixture.ts";

describe("a mesh that takes over Peers, is deleted or is blocked", () => {
  const { startMesh, run } = useMeshFixture();

  it("adopts the Peers of a former mesh as their owner labels are removed, and deletes none", async () => {
    const { hub, b } = await startMesh(1, 6);
    const nodes = [1, 2, 3, 4, 5, 6].map((number) => `a-${number}`);
    const labels = { "kilo-clustermesh.io/mesh": "m", "kilo-clustermesh.io/source-cluster": "a" };
    for (const node of nodes)
      putPeer(b, `m--a--${node}`, keyOf(node), { ...labels, "kilomesh.io/owner": "gone" });
    const before = peerUids(b);
    run(hub);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2", "m--b--b-3", "m--b--b-4", "m--b--b-5", "m--b--b-6"]);
    await sleep(500);
    for (const node of nodes) {
      putPeer(b, `m--a--${node}`, keyOf(node), labels);
      await sleep(70);
    }
    const owners = () => nodes.map((node) => b.peer(`m--a--${node}`)?.metadata.labels?.["kilomesh.io/owner"]);
    const { uid } = hub.mesh("m")?.metadata ?? {};
    await until("the owner", owners, (found) => found.every((owner) => owner === uid));
    assert.deepEqual(peerUids(b), before);
  });

  it("reports that it is being deleted while a cluster hangs", async () => {
    const { hub, b } = await startMesh(2);
    run(hub);
    await untilReady(hub);
    await b.api.pause("hang");
    await hub.removeMesh("m");
    const ready = await untilUnready(hub);
    assert.match(ready.message, /its Peers are being removed/);
    await b.api.resume();
  });

  it("still reports which clusters are reachable while it is blocked", async () => {
    const { hub } = await startMesh();
    const mesh = hub.mesh("m");
    const [a, b] = mesh?.spec?.clusters ?? [];
    const spec = { clusters: [a, { ...b, allowedNetworks: ["nonsense"] }] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, spec })));
    run(hub);
    const reachable = () => {
      const clusters = hub.mesh("m")?.status?.clusters ?? [];
      return clusters.map(({ conditions }) => conditions?.find(({ type }) => type === "Reachable")?.status);
    };
    await until("the Reachable conditions", reachable, (found) => found.join() === "True,True");
  });
});
