import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sleep, until, userOf } from "./clusters.ts";
import { peerUids, untilPeers, useMeshFixture } from "./fixture.ts";
import { proxyByToken } from "./proxy.ts";

describe("an entry that switches to another Secret", () => {
  const { startMesh, run } = useMeshFixture();

  it("keeps its Peers if the Secret leads to the same cluster", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const uids = peerUids(b);
    hub.putSecret(b, { name: "renamed" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the inventory", clusters, (text) => text === "local renamed/kubeconfig");
    assert.deepEqual(peerUids(b), uids);
  });

  it("keeps its Peers if all nodes were replaced since the old credential last listed them", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await until("Peers of b", hub.peers, (peers) => peers.length === 2);
    const uids = peerUids(b);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    // Lets the controller observe the deletion.
    await sleep(1_000);
    for (const verb of ["list", "watch"]) b.forbidden.add(`first ${verb} nodes`);
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    for (const node of ["b-3", "b-4"]) b.addNode(node);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { name: "renamed", token: "second" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    await until("Peers of the new nodes", hub.peers, (peers) => peers.includes("m--b--b-4"));
    await sleep(1_000);
    assert.deepEqual(peerUids(b), uids);
  });

  it("keeps its Peers if the server address changes and the cluster has no nodes", async () => {
    const { hub, b } = await startMesh();
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    const proxy = await proxyByToken(new Map([["second", b]]));
    try {
      run(hub);
      await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
      const uids = peerUids(b);
      b.tokens.second = userOf("second");
      const elsewhere = { ...b, api: { ...b.api, url: proxy.url } };
      hub.putSecret(elsewhere, { name: "renamed", token: "second" });
      hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
      const requestLog = () => b.requests.join();
      await until("a watch with the new token", requestLog, (requests) =>
        requests.includes("second watch peers"),
      );
      await sleep(1_000);
      assert.deepEqual(peerUids(b), uids);
    } finally {
      proxy.close();
    }
  });

  it("keeps its Peers while the new kubeconfig leads to no server", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const uids = peerUids(b);
    const nowhere = { ...b, api: { ...b.api, url: "http://127.0.0.1:1" } };
    hub.putSecret(nowhere, { name: "renamed" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the inventory", clusters, (text) => text === "b/kubeconfig local renamed/kubeconfig");
    await sleep(3_000);
    assert.deepEqual(peerUids(b), uids);
    hub.putSecret(b, { name: "renamed" });
    await until("the inventory", clusters, (text) => text === "local renamed/kubeconfig");
    assert.deepEqual(peerUids(b), uids);
  });
});
