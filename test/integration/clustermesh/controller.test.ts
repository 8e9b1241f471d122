/**
 * The controller on embedded API servers: what it writes, what it leaves alone, and how it handles outages.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PEER_CRD } from "../../../src/api/index.ts";
import { type Clock, systemClock } from "../../../src/runtime/index.ts";
import { fastClock, keyOf, sleep, until, userOf } from "./clusters.ts";
import {
  putPeer,
  readyOf,
  specOf,
  untilPeers,
  untilReady,
  untilUnready,
  useMeshFixture,
  warnings,
} from "./fixture.ts";

describe("the ClusterMesh controller", () => {
  const { startMesh, run } = useMeshFixture();

  it("gives two clusters each other's Peers and reports Ready", async () => {
    const { hub, b } = await startMesh();
    const running = run(hub);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await untilReady(hub);
    assert.deepEqual(warnings(running), []);
  });

  it("writes nothing while nothing changes, even after a restart", async () => {
    const { hub, b } = await startMesh();
    const first = run(hub);
    await untilReady(hub);
    await sleep(1_500);
    const before = [hub.api.revision(), b.api.revision()];
    await first.stop();
    run(hub);
    await sleep(3_000);
    assert.deepEqual([hub.api.revision(), b.api.revision()], before);
  });

  it("serves other clusters while one hangs, and catches up when it responds again", async () => {
    const { hub, b, c } = await startMesh(2);
    await b.api.pause("hang");
    run(hub);
    await untilPeers(hub, ["m--c--c-1", "m--c--c-2"]);
    await untilPeers(c, ["m--a--a-1", "m--a--a-2"]);
    await b.api.resume();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2", "m--c--c-1", "m--c--c-2"]);
    await until("Peers of b", hub.peers, (peers) => peers.length === 4);
  });

  it("reports a cluster that refuses writes, and keeps serving the others", async () => {
    const { hub, b, c } = await startMesh(2);
    b.forbidden.add("patch peers");
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /forbidden/i.test(message),
    );
    assert.equal(ready.status, "False");
    await until("Peers of a and b in c", c.peers, (peers) => peers.length === 4);
    b.forbidden.clear();
    await untilReady(hub);
  });

  it("updates the status when a retried write succeeds, without a new plan or the periodic resync", async () => {
    const { hub, b } = await startMesh();
    b.forbidden.add("patch peers");
    const after: Clock["after"] = (wait, act) => (wait < 5_000 ? systemClock.after(wait, act) : () => {});
    const running = run(hub, { clock: { ...systemClock, after }, random: () => 0.1 });
    await untilUnready(hub, /forbidden/i);
    // Lets the reconcile that follows the status write pass.
    await sleep(1_500);
    const plans = running.metric("plan_duration_seconds_count");
    b.forbidden.clear();
    await untilReady(hub);
    assert.equal(running.metric("plan_duration_seconds_count"), plans);
  });

  it("uses a new credential from the next request on, and never the old one again", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await sleep(500);
    b.requests.length = 0;
    hub.addNode("a-3");
    b.addNode("b-3");
    await until(
      "the new nodes",
      () => [...hub.peers(), ...b.peers()],
      (peers) => peers.length === 6,
    );
    delete b.tokens.first;
    b.api.dropWatches();
    hub.addNode("a-4");
    await until("another one", b.peers, (peers) => peers.includes("m--a--a-4"));
    assert.ok(b.requests.length > 0);
    assert.deepEqual(
      b.requests.filter((request) => !request.startsWith("second ")),
      [],
    );
  });

  it("keeps Peers and sends no requests while a Secret is missing, and resumes with a new one", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    await sleep(500);
    b.requests.length = 0;
    hub.addNode("a-3");
    await sleep(1_500);
    assert.deepEqual(b.requests, []);
    assert.equal(hub.peers().length, 2);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await until("the new node", b.peers, (peers) => peers.includes("m--a--a-3"));
  });

  it("retries failed writes as soon as the credential changes, without waiting for the backoff", async () => {
    const { hub, b } = await startMesh();
    const after: Clock["after"] = (wait, act) => (wait < 800 ? systemClock.after(wait, act) : () => {});
    run(hub, { clock: { ...systemClock, after }, random: () => 1 });
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    delete b.tokens.first;
    hub.addNode("a-3");
    await sleep(1_000);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await until("the new node", b.peers, (peers) => peers.includes("m--a--a-3"));
  });

  it("reports a cluster without the Peer CRD, and writes Peers once it is installed", async () => {
    const { hub, b } = await startMesh();
    const definition = { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition" };
    b.api.delete({ ...definition, name: "peers.kilo.squat.ai" });
    run(hub);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /cannot (write|read)/.test(message),
    );
    assert.match(ready.message, /peers.*(404|not found)/i);
    b.api.put(JSON.parse(JSON.stringify(PEER_CRD)));
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
  });

  it("reports a cluster whose Peers it may not read, and still exports its nodes", async () => {
    const { hub, b } = await startMesh();
    for (const verb of ["list", "watch"]) b.forbidden.add(`${verb} peers`);
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /peers.*forbidden/i.test(message),
    );
    assert.equal(ready.status, "False");
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    b.forbidden.clear();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
  });

  it("reports a Secret that it may not read", async () => {
    const { hub } = await startMesh();
    for (const verb of ["list", "watch"]) hub.forbidden.add(`${verb} secrets`);
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => message.includes("Secret kilo/b"),
    );
    assert.match(ready.message, /cannot read .*forbidden/i);
  });

  it("makes one write in each target when a node's key changes", async () => {
    const { hub, b, c } = await startMesh(2);
    run(hub);
    await until(
      "all Peers",
      () => [...b.peers(), ...c.peers()],
      (peers) => peers.length === 8,
    );
    await untilReady(hub);
    const before = [b, c].map(({ api }) => api.revision());
    hub.addNode("a-1", { key: keyOf("new") });
    for (const cluster of [b, c]) {
      await until(
        "the new key",
        () => specOf(cluster, "m--a--a-1").publicKey,
        (key) => key === keyOf("new"),
      );
    }
    await sleep(500);
    assert.deepEqual(
      [b, c].map(({ api }) => api.revision()),
      before.map((revision) => revision + 1),
    );
  });

  it("plans again for a new endpoint, but not for a check-in", async () => {
    const { hub, b } = await startMesh();
    const running = run(hub);
    await untilReady(hub);
    await sleep(1_500);
    const before = running.metric("plan_duration_seconds_count");
    for (let second = 1; second <= 5; second++) {
      b.addNode("b-1", { "last-seen": String(Math.floor(Date.now() / 1000) + second) });
      await sleep(150);
    }
    assert.equal(running.metric("plan_duration_seconds_count"), before);
    b.addNode("b-1", { "clustermesh-endpoint": "203.0.113.9:51820" });
    await until(
      "the endpoint",
      () => JSON.stringify(specOf(hub, "m--b--b-1")),
      (spec) => spec.includes("203.0.113.9"),
    );
  });

  it("leaves foreign Peers unchanged, and keeps a preshared key that was added to its own", async () => {
    const { hub, b } = await startMesh();
    const foreign = {
      "kilo-clustermesh.io/mesh": "m",
      "kilo-clustermesh.io/source-cluster": "a",
      "kilomesh.io/owner": "x",
    };
    putPeer(b, "laptop", keyOf("laptop"), {});
    putPeer(b, "other-hub", keyOf("other"), foreign);
    putPeer(b, "m--a--a-1", keyOf("taken"), foreign);
    const names = ["laptop", "other-hub", "m--a--a-1"];
    const before = names.map((name) => b.peer(name));
    run(hub);
    await until("the free one", b.peers, (peers) => peers.includes("m--a--a-2"));
    await until(
      "the conflict",
      () => JSON.stringify(hub.mesh("m")?.status ?? {}),
      (status) => /Conflict/.test(status),
    );
    assert.deepEqual(
      names.map((name) => b.peer(name)),
      before,
    );

    const peer = b.peer("m--a--a-2");
    b.api.put({
      ...peer,
      spec: { ...specOf(b, "m--a--a-2"), presharedKey: keyOf("psk"), persistentKeepalive: 99 },
    });
    await until(
      "the keepalive",
      () => specOf(b, "m--a--a-2"),
      (spec) => spec.persistentKeepalive !== 99,
    );
    assert.equal(specOf(b, "m--a--a-2").presharedKey, keyOf("psk"));
  });

  it("removes endpoint fields that another client added, which an apply alone would keep", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const before = specOf(b, "m--a--a-2").endpoint;
    const wrong = { dnsOrIP: { dns: "wrong.example", ip: "192.0.2.99" }, port: 1 };
    b.api.put({ ...b.peer("m--a--a-2"), spec: { ...specOf(b, "m--a--a-2"), endpoint: wrong } });
    await until(
      "the endpoint",
      () => specOf(b, "m--a--a-2").endpoint,
      (endpoint) => JSON.stringify(endpoint) === JSON.stringify(before),
    );
  });

  it("adopts the Peers of kilo-clustermesh-operator without recreating them", async () => {
    const { hub, b } = await startMesh();
    const labels = { "kilo-clustermesh.io/mesh": "m", "kilo-clustermesh.io/source-cluster": "a" };
    for (const node of ["a-1", "a-2", "a-gone"]) putPeer(b, `m--a--${node}`, keyOf(node), labels);
    const uids = ["m--a--a-1", "m--a--a-2"].map((name) => b.peer(name)?.metadata.uid);
    run(hub);
    const { uid } = hub.mesh("m")?.metadata ?? {};
    await until(
      "the owner",
      () => b.peer("m--a--a-1")?.metadata.labels,
      (found) => found?.["kilomesh.io/owner"] === uid,
    );
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    assert.deepEqual(
      ["m--a--a-1", "m--a--a-2"].map((name) => b.peer(name)?.metadata.uid),
      uids,
    );
  });

  it("reports an invalid ClusterMesh that bypassed CRD validation", async () => {
    const { hub } = await startMesh();
    const mesh = hub.mesh("m");
    const [a, b] = mesh?.spec?.clusters ?? [];
    const spec = { clusters: [a, { ...b, kubeconfigSecretRef: undefined }] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, spec })));
    run(hub);
    const ready = await untilUnready(hub);
    assert.match(ready.message, /has no kubeconfigSecretRef/);
  });

  it("keeps the Peers of a cluster that lost all its nodes until a second list confirms it", async () => {
    const { hub, b } = await startMesh();
    run(hub, { clock: fastClock(20) });
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    const lists = () => b.requests.filter((request) => /(list|watch) nodes$/.test(request)).length;
    const before = lists();
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    await until(
      "RemovalHeld",
      () => JSON.stringify(hub.mesh("m")?.status ?? {}),
      (status) => status.includes("RemovalHeld"),
    );
    assert.equal(hub.peers().length, 2);
    await untilPeers(hub, []);
    assert.ok(lists() > before);
  });

  it("treats equal entry and Secret names in different namespaces as different clusters", async () => {
    const { hub, b, c } = await startMesh();
    hub.putSecret(c, { name: "b", namespace: "default" });
    hub.putMesh("n", [{ cluster: hub }, { cluster: c, entry: "b", secret: "b" }], "default");
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await untilPeers(c, ["n--a--a-1", "n--a--a-2"]);
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2", "n--b--c-1", "n--b--c-2"]);
  });

  it("writes nothing as a standby replica, and starts writing when it becomes the leader", async () => {
    const { hub, b } = await startMesh();
    const before = [hub.api.revision(), b.api.revision()];
    const running = run(hub, { leading: false });
    await sleep(2_000);
    assert.deepEqual([hub.api.revision(), b.api.revision()], before);
    running.setLeader(true);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const second = run(hub, { leading: false });
    await until(
      "its pairs",
      () => second.metric("behind_seconds"),
      (seconds) => seconds >= 0,
    );
    await sleep(500);
    assert.equal(second.metric("behind_seconds"), 0);
  });
});
