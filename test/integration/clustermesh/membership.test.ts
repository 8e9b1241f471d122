/** Removing and renaming entries, and deleting a mesh, on embedded API servers. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fastClock, keyOf, sleep, until, userOf } from "./clusters.ts";
import { putPeer, specOf, untilPeers, untilUnready, useMeshFixture, warnings } from "./fixture.ts";
import { proxyByToken } from "./proxy.ts";

describe("changes of membership", () => {
  const { startMesh, run } = useMeshFixture();

  it("removes a cluster's Peers in both directions, even if it left while the controller was down", async () => {
    const { hub, b, c } = await startMesh(2);
    const first = run(hub);
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    await first.stop();
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    run(hub);
    await untilPeers(c, []);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the inventory", clusters, (text) => text === "b/kubeconfig local");
  });

  it("cleans up a leaving cluster while another has been unreachable since startup", async () => {
    const { hub, b, c } = await startMesh(2);
    const first = run(hub);
    await until("Peers of a and c in b", b.peers, (peers) => peers.length === 4);
    await first.stop();
    await c.api.pause();
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    run(hub);
    await untilPeers(b, []);
  });

  it("cleans up a leaving cluster while another was never reachable", async () => {
    const { hub, b, c } = await startMesh(2);
    hub.putSecret({ ...c, api: { ...c.api, url: "http://127.0.0.1:1" } });
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    await untilPeers(b, []);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the inventory", clusters, (text) => text === "c/kubeconfig local");
  });

  it("never has two Peers with one key while an entry is renamed", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const twice = new Set<string>();
    b.onRequest = () => {
      const keys = b.peers().map((name) => String(specOf(b, name).publicKey));
      for (const key of keys.filter((each, i) => keys.indexOf(each) !== i)) twice.add(key);
    };
    hub.putMesh("m", [{ cluster: hub, entry: "x" }, { cluster: b }]);
    await untilPeers(b, ["m--x--a-1", "m--x--a-2"]);
    assert.deepEqual([...twice], []);
  });

  it("cleans up a leaving cluster that shares a proxy address with a remaining one", async () => {
    const { hub, b, c } = await startMesh(2);
    const proxy = await proxyByToken(new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster])));
    try {
      for (const cluster of [b, c]) {
        const token = `of-${cluster.name}`;
        cluster.tokens[token] = userOf(token);
        hub.putSecret({ ...cluster, api: { ...cluster.api, url: proxy.url } }, { token });
      }
      run(hub);
      await until("Peers of a and b in c", c.peers, (peers) => peers.length === 4);
      hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
      await untilPeers(c, []);
      await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    } finally {
      proxy.close();
    }
  });

  it("cleans up a leaving cluster that shares a proxy address with an unreachable one", async () => {
    const { hub, b, c } = await startMesh(2);
    const served = new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster]));
    const proxy = await proxyByToken(served);
    try {
      for (const cluster of [b, c]) {
        const token = `of-${cluster.name}`;
        cluster.tokens[token] = userOf(token);
        hub.putSecret({ ...cluster, api: { ...cluster.api, url: proxy.url } }, { token });
      }
      const first = run(hub);
      await until("Peers of a and b in c", c.peers, (peers) => peers.length === 4);
      await first.stop();
      served.delete("of-b");
      hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
      run(hub);
      await untilPeers(c, []);
    } finally {
      proxy.close();
    }
  });

  it("keeps the Peers of an entry that is renamed while its cluster is unreachable", async () => {
    const { hub, b } = await startMesh();
    const first = run(hub);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await first.stop();
    await b.api.pause();
    hub.putMesh("m", [{ cluster: hub }, { cluster: b, entry: "x" }]);
    run(hub);
    const clusters = () =>
      hub
        .mesh("m")
        ?.status?.clusters?.map(({ name }) => name)
        .join();
    await until("the new name", clusters, (names) => names === "a,x");
    await sleep(1_000);
    assert.deepEqual(hub.peers(), ["m--b--b-1", "m--b--b-2"]);
    await b.api.resume();
    await untilPeers(hub, ["m--x--b-1", "m--x--b-2"]);
  });

  it("keeps a newer mesh's Peers when an older mesh adds the same clusters, and reports the conflict", async () => {
    const { hub, b, c } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    // Creation timestamps have a resolution of one second.
    await sleep(1_100);
    hub.putMesh("young", [{ cluster: b }, { cluster: c }]);
    await untilPeers(c, ["young--b--b-1", "young--b--b-2"]);
    const uids = () => c.peers().map((name) => c.peer(name)?.metadata.uid);
    const before = uids();
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }, { cluster: c }]);
    await untilUnready(hub, /"kilo\/young" already joins/);
    await until("Peers of a in c", c.peers, (peers) => peers.length === 4);
    assert.deepEqual(uids().slice(-2), before);
    await untilPeers(c, ["m--a--a-1", "m--a--a-2", "young--b--b-1", "young--b--b-2"]);
    await sleep(1_000);
    assert.deepEqual(uids().slice(-2), before);
  });

  it("deletes a Peer that another client modifies during the deletion", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    let touched = 0;
    b.onRequest = (request) => {
      const peer = b.peer("m--a--a-2");
      if (request !== "delete peers" || peer === undefined || touched > 0) return;
      touched += 1;
      const annotations = { touched: "now" };
      b.api.put({ ...peer, metadata: { ...peer.metadata, annotations } });
    };
    hub.removeNode("a-2");
    await untilPeers(b, ["m--a--a-1"]);
    assert.equal(touched, 1);
  });

  it("creates no second Peer for a renamed node while the first cannot be deleted", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    b.forbidden.add("delete peers");
    hub.addNode("a-3", { key: keyOf("a-2") });
    hub.removeNode("a-2");
    hub.addNode("a-4");
    await untilPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-4"]);
    await sleep(500);
    assert.equal(b.peers().length, 3);
    b.forbidden.clear();
    await untilPeers(b, ["m--a--a-1", "m--a--a-3", "m--a--a-4"]);
  });

  it("removes all Peers of a deleted mesh, and no others", async () => {
    const { hub, b, c } = await startMesh(2);
    const running = run(hub);
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    putPeer(b, "laptop", keyOf("laptop"), {});
    await hub.removeMesh("m");
    await until(
      "the deletion of the mesh",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    assert.deepEqual(
      [hub, b, c].flatMap((cluster) => cluster.peers()),
      ["laptop"],
    );
    assert.deepEqual(warnings(running), []);
  });

  it("removes all Peers of a mesh that is deleted together with its Secrets, in either order", async () => {
    const { hub, b, c } = await startMesh(2);
    const running = run(hub);
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    const removeSecret = (name: string) =>
      hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name });
    removeSecret("b");
    await sleep(500);
    const removed = hub.removeMesh("m");
    removeSecret("c");
    await removed;
    for (const cluster of [hub, b, c]) await untilPeers(cluster, []);
    await until(
      "the deletion of the mesh",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    assert.doesNotMatch(warnings(running).join(""), /left Peers behind/);
  });

  it("removes the Peers in a cluster whose Secret was deleted before its entry", async () => {
    const { hub, b, c } = await startMesh(2);
    run(hub);
    await until("Peers of a and c in b", b.peers, (peers) => peers.length === 4);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    await sleep(500);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    await untilPeers(b, []);
  });

  it("stops waiting for a dead cluster when a mesh is deleted, and reports the Peers left there", async () => {
    const { hub, b, c } = await startMesh(2);
    const running = run(hub, { clock: fastClock(20) });
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    await b.api.pause();
    await hub.removeMesh("m");
    await until(
      "the deletion of the mesh",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    assert.deepEqual(
      [hub, c].flatMap((cluster) => cluster.peers()),
      [],
    );
    assert.match(
      warnings(running).join(""),
      /left Peers behind in a cluster.*"cluster":"kilo\/b\/kubeconfig","peers":4/,
    );
    const messages = () => hub.api.list("v1", "Event").map((event) => String(event.message));
    await until("the event", messages, (texts) =>
      texts.some((text) => /^4 Peers .*kubectl delete peers -l/.test(text)),
    );
  });

  it("replaces the leftover Peers of a deleted mesh when a new mesh reaches the cluster", async () => {
    const { hub, b } = await startMesh();
    run(hub, { clock: fastClock(20) });
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await b.api.pause();
    await hub.removeMesh("m");
    await until(
      "the deletion of the mesh",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    await b.api.resume();
    const { uid } = hub.mesh("m")?.metadata ?? {};
    const owners = () => b.peers().map((name) => b.peer(name)?.metadata.labels?.["kilomesh.io/owner"]);
    await until("Peers of the new mesh", owners, (found) => found.join() === `${uid},${uid}`);
  });

  it("cleans up a mesh of kilo-clustermesh-operator that was deleted before the controller started", async () => {
    const { hub, b } = await startMesh();
    const mesh = hub.mesh("m");
    const metadata = { ...mesh?.metadata, finalizers: ["kilo-clustermesh.io/cleanup"] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, metadata })));
    const labels = { "kilo-clustermesh.io/mesh": "m", "kilo-clustermesh.io/source-cluster": "a" };
    putPeer(b, "m--a--a-1", keyOf("a-1"), labels);
    putPeer(hub, "m--b--b-1", keyOf("b-1"), { ...labels, "kilo-clustermesh.io/source-cluster": "b" });
    await hub.removeMesh("m");
    run(hub);
    for (const cluster of [hub, b]) await untilPeers(cluster, []);
    await until(
      "the deletion of the mesh",
      () => hub.mesh("m"),
      (found) => found === undefined,
    );
  });
});
