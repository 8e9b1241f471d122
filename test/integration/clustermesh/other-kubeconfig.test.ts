/** Members that get another Secret, with API servers of the lab: the cluster is the same, and keeps its Peers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { sleep, until, userOf } from "./clusters.ts";
import { hasPeers, joining, uidsIn } from "./joining.ts";
import { proxyByToken } from "./proxy.ts";

describe("a cluster under another kubeconfig", () => {
  const { joined, run } = joining();

  it("a kubeconfig under another name is the same cluster: its Peers stay", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const uids = uidsIn(b);
    hub.putSecret(b, { name: "renamed" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the ledger", clusters, (text) => text === "local renamed/kubeconfig");
    assert.deepEqual(uidsIn(b), uids);
  });

  it("a kubeconfig under another name costs no Peer, also where all nodes were replaced since the old one could list them", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await until("Peers of b", hub.peers, (peers) => peers.length === 2);
    const uids = uidsIn(b);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    // Until the controller has seen that.
    await sleep(1_000);
    for (const verb of ["list", "watch"]) b.refuses.add(`first ${verb} nodes`);
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    for (const node of ["b-3", "b-4"]) b.addNode(node);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { name: "renamed", token: "second" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    await until("Peers of the new nodes", hub.peers, (peers) => peers.includes("m--b--b-4"));
    await sleep(1_000);
    assert.deepEqual(uidsIn(b), uids);
  });

  it("a kubeconfig under another name and with another address costs no Peer, also where the cluster has no nodes", async () => {
    const { hub, b } = await joined();
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    const proxy = await proxyByToken(new Map([["second", b]]));
    try {
      run(hub);
      await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
      const uids = uidsIn(b);
      b.tokens.second = userOf("second");
      const elsewhere = { ...b, api: { ...b.api, url: proxy.url } };
      hub.putSecret(elsewhere, { name: "renamed", token: "second" });
      hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
      const asked = () => b.asked.join();
      await until("the new way", asked, (requests) => requests.includes("second watch peers"));
      await sleep(1_000);
      assert.deepEqual(uidsIn(b), uids);
    } finally {
      proxy.close();
    }
  });

  it("a new kubeconfig that leads nowhere takes no Peers from the cluster of the old one", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const uids = uidsIn(b);
    const nowhere = { ...b, api: { ...b.api, url: "http://127.0.0.1:1" } };
    hub.putSecret(nowhere, { name: "renamed" });
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, secret: "renamed" }]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the ledger", clusters, (text) => text === "b/kubeconfig local renamed/kubeconfig");
    await sleep(3_000);
    assert.deepEqual(uidsIn(b), uids);
    hub.putSecret(b, { name: "renamed" });
    await until("the ledger", clusters, (text) => text === "local renamed/kubeconfig");
    assert.deepEqual(uidsIn(b), uids);
  });
});
