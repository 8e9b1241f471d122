/** Who belongs to a mesh, with API servers of the lab: entries that go or get another name, and the end of a mesh. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fastClock, keyOf, sleep, until, userOf } from "./clusters.ts";
import { hasPeers, joining, putPeer, readyOf, specOf, warnings } from "./joining.ts";
import { proxyByToken } from "./proxy.ts";

describe("clusters that come and go", () => {
  const { joined, run } = joining();

  it("W16: a cluster that leaves the mesh keeps nothing, and leaves nothing, also if nobody ran meanwhile", async () => {
    const { hub, b, c } = await joined(2);
    const first = run(hub);
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    await first.stop();
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    run(hub);
    await hasPeers(c, []);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the ledger", clusters, (text) => text === "b/kubeconfig local");
  });

  it("W16: a cluster leaves the mesh also while another one is away, and was since the controller started", async () => {
    const { hub, b, c } = await joined(2);
    const first = run(hub);
    await until("Peers of a and c in b", b.peers, (peers) => peers.length === 4);
    await first.stop();
    await c.api.pause();
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    run(hub);
    await hasPeers(b, []);
  });

  it("a cluster leaves the mesh also while another one was never reached", async () => {
    const { hub, b, c } = await joined(2);
    hub.putSecret({ ...c, api: { ...c.api, url: "http://127.0.0.1:1" } });
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    await hasPeers(b, []);
    const clusters = () => hub.mesh("m")?.metadata.annotations?.["kilomesh.io/clusters"];
    await until("the ledger", clusters, (text) => text === "c/kubeconfig local");
  });

  it("an entry that is renamed has its new Peers when the old ones are gone: agents know a Peer by its key", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const twice = new Set<string>();
    b.onRequest = () => {
      const keys = b.peers().map((name) => String(specOf(b, name).publicKey));
      for (const key of keys.filter((each, i) => keys.indexOf(each) !== i)) twice.add(key);
    };
    hub.putMesh("m", [{ cluster: hub, entry: "x" }, { cluster: b }]);
    await hasPeers(b, ["m--x--a-1", "m--x--a-2"]);
    assert.deepEqual([...twice], []);
  });

  it("a cluster leaves the mesh also where a proxy serves it and one that stays at the same address", async () => {
    const { hub, b, c } = await joined(2);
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
      await hasPeers(c, []);
      await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    } finally {
      proxy.close();
    }
  });

  it("a cluster leaves the mesh also where a proxy serves it and one that does not answer at the same address", async () => {
    const { hub, b, c } = await joined(2);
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
      await hasPeers(c, []);
    } finally {
      proxy.close();
    }
  });

  it("an entry that is renamed while its cluster is away keeps its Peers until the new ones can be written", async () => {
    const { hub, b } = await joined();
    const first = run(hub);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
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
    await hasPeers(hub, ["m--x--b-1", "m--x--b-2"]);
  });

  it("an older mesh that comes to join the clusters of a younger one costs them no Peer, and is told whose they are", async () => {
    const { hub, b, c } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    // Times of creation have whole seconds.
    await sleep(1_100);
    hub.putMesh("young", [{ cluster: b }, { cluster: c }]);
    await hasPeers(c, ["young--b--b-1", "young--b--b-2"]);
    const uids = () => c.peers().map((name) => c.peer(name)?.metadata.uid);
    const before = uids();
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }, { cluster: c }]);
    await until(
      "the word",
      () => readyOf(hub),
      ({ status, message }) => status === "False" && /"kilo\/young" joins/.test(message),
    );
    await until("Peers of a in c", c.peers, (peers) => peers.length === 4);
    assert.deepEqual(uids().slice(-2), before);
    await hasPeers(c, ["m--a--a-1", "m--a--a-2", "young--b--b-1", "young--b--b-2"]);
    await sleep(1_000);
    assert.deepEqual(uids().slice(-2), before);
  });

  it("a Peer that somebody touches while it is being removed goes all the same", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    let touched = 0;
    b.onRequest = (request) => {
      const peer = b.peer("m--a--a-2");
      if (request !== "delete peers" || peer === undefined || touched > 0) return;
      touched += 1;
      const annotations = { touched: "now" };
      b.api.put({ ...peer, metadata: { ...peer.metadata, annotations } });
    };
    hub.removeNode("a-2");
    await hasPeers(b, ["m--a--a-1"]);
    assert.equal(touched, 1);
  });

  it("a node with another name gets no second Peer while the first one cannot be removed", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    b.refuses.add("delete peers");
    hub.addNode("a-3", { key: keyOf("a-2") });
    hub.removeNode("a-2");
    hub.addNode("a-4");
    await hasPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-4"]);
    await sleep(500);
    assert.equal(b.peers().length, 3);
    b.refuses.clear();
    await hasPeers(b, ["m--a--a-1", "m--a--a-3", "m--a--a-4"]);
  });

  it("a mesh that is removed leaves nothing, anywhere", async () => {
    const { hub, b, c } = await joined(2);
    const running = run(hub);
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    putPeer(b, "laptop", keyOf("laptop"), {});
    await hub.removeMesh("m");
    await until(
      "the end",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    assert.deepEqual(
      [hub, b, c].flatMap((cluster) => cluster.peers()),
      ["laptop"],
    );
    assert.deepEqual(warnings(running), []);
  });

  it("a mesh that is deleted in one go with its Secrets leaves no Peers behind, whichever went first", async () => {
    const { hub, b, c } = await joined(2);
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
    for (const cluster of [hub, b, c]) await hasPeers(cluster, []);
    await until(
      "the end",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    assert.doesNotMatch(warnings(running).join(""), /left Peers behind/);
  });

  it("an entry that is removed after its Secret leaves no Peers behind", async () => {
    const { hub, b, c } = await joined(2);
    run(hub);
    await until("Peers of a and c in b", b.peers, (peers) => peers.length === 4);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    await sleep(500);
    hub.putMesh("m", [{ cluster: hub }, { cluster: c }]);
    await hasPeers(b, []);
  });

  it("W14: a mesh that is removed does not wait for a dead cluster for ever, and says what stays there", async () => {
    const { hub, b, c } = await joined(2);
    const running = run(hub, { clock: fastClock(20) });
    await until(
      "all Peers",
      () => [hub, b, c].flatMap((cluster) => cluster.peers()),
      (peers) => peers.length === 12,
    );
    await b.api.pause();
    await hub.removeMesh("m");
    await until(
      "the end",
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
    const told = () => hub.api.list("v1", "Event").map((event) => String(event.message));
    await until("the event", told, (texts) =>
      texts.some((text) => /^4 Peers .*kubectl delete peers -l/.test(text)),
    );
  });

  it("a mesh that is made anew after its removal left Peers in a cluster that was away gets that cluster back", async () => {
    const { hub, b } = await joined();
    run(hub, { clock: fastClock(20) });
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await b.api.pause();
    await hub.removeMesh("m");
    await until(
      "the end",
      () => hub.mesh("m"),
      (mesh) => mesh === undefined,
    );
    hub.putMesh("m", [{ cluster: hub }, { cluster: b }]);
    await b.api.resume();
    const { uid } = hub.mesh("m")?.metadata ?? {};
    const owners = () => b.peers().map((name) => b.peer(name)?.metadata.labels?.["kilomesh.io/owner"]);
    await until("Peers of the new mesh", owners, (found) => found.join() === `${uid},${uid}`);
  });

  it("a mesh of the old operator that is removed before we have seen it leaves nothing", async () => {
    const { hub, b } = await joined();
    const mesh = hub.mesh("m");
    const metadata = { ...mesh?.metadata, finalizers: ["kilo-clustermesh.io/cleanup"] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, metadata })));
    const labels = { "kilo-clustermesh.io/mesh": "m", "kilo-clustermesh.io/source-cluster": "a" };
    putPeer(b, "m--a--a-1", keyOf("a-1"), labels);
    putPeer(hub, "m--b--b-1", keyOf("b-1"), { ...labels, "kilo-clustermesh.io/source-cluster": "b" });
    await hub.removeMesh("m");
    run(hub);
    for (const cluster of [hub, b]) await hasPeers(cluster, []);
    await until(
      "the end",
      () => hub.mesh("m"),
      (found) => found === undefined,
    );
  });
});
