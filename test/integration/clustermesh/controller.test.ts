/** The controller with API servers of the lab: what it writes where, what it leaves alone, and what it does when something is away. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { PEER_CRD } from "../../../src/api/index.ts";
import { type Clock, systemClock } from "../../../src/runtime/index.ts";
import { fastClock, keyOf, sleep, until, userOf } from "./clusters.ts";
import { hasPeers, joining, putPeer, readyOf, specOf, warnings } from "./joining.ts";

describe("clustermesh", () => {
  const { joined, run } = joining();

  it("two clusters get each other's Peers, and status says so", async () => {
    const { hub, b } = await joined();
    const running = run(hub);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
    assert.deepEqual(warnings(running), []);
  });

  it("while nothing changes nothing is written, also by a controller that starts anew", async () => {
    const { hub, b } = await joined();
    const first = run(hub);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
    await sleep(1_500);
    const before = [hub.api.revision(), b.api.revision()];
    await first.stop();
    run(hub);
    await sleep(3_000);
    assert.deepEqual([hub.api.revision(), b.api.revision()], before);
  });

  it("W19: a cluster that is away delays no other, and gets its Peers when it is back", async () => {
    const { hub, b, c } = await joined(2);
    await b.api.pause("hang");
    run(hub);
    await hasPeers(hub, ["m--c--c-1", "m--c--c-2"]);
    await hasPeers(c, ["m--a--a-1", "m--a--a-2"]);
    await b.api.resume();
    await hasPeers(b, ["m--a--a-1", "m--a--a-2", "m--c--c-1", "m--c--c-2"]);
    await until("Peers of b", hub.peers, (peers) => peers.length === 4);
  });

  it("W26: a cluster that refuses writes is not ready, and status says why; another is served", async () => {
    const { hub, b, c } = await joined(2);
    b.refuses.add("patch peers");
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /forbidden/i.test(message),
    );
    assert.equal(ready.status, "False");
    await until("Peers of a and b in c", c.peers, (peers) => peers.length === 4);
    b.refuses.clear();
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
  });

  it("W18: a new credential is used from the next request on, and the old one never again", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await sleep(500);
    b.asked.length = 0;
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
    assert.ok(b.asked.length > 0);
    assert.deepEqual(
      b.asked.filter((request) => !request.startsWith("second ")),
      [],
    );
  });

  it("W18: while a Secret is gone everything stands, and its credential is not used; a new one is", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.api.delete({ apiVersion: "v1", kind: "Secret", namespace: "kilo", name: "b" });
    await sleep(500);
    b.asked.length = 0;
    hub.addNode("a-3");
    await sleep(1_500);
    assert.deepEqual(b.asked, []);
    assert.equal(hub.peers().length, 2);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await until("the new node", b.peers, (peers) => peers.includes("m--a--a-3"));
  });

  it("W18: what failed with the old credential is written with the new one at once, not when it was due", async () => {
    const { hub, b } = await joined();
    const after: Clock["after"] = (wait, act) => (wait < 800 ? systemClock.after(wait, act) : () => {});
    run(hub, { clock: { ...systemClock, after }, random: () => 1 });
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    delete b.tokens.first;
    hub.addNode("a-3");
    await sleep(1_000);
    b.tokens.second = userOf("second");
    hub.putSecret(b, { token: "second" });
    await until("the new node", b.peers, (peers) => peers.includes("m--a--a-3"));
  });

  it("a cluster without Kilo's definition of Peers is told so, and gets them when it has one", async () => {
    const { hub, b } = await joined();
    const definition = { apiVersion: "apiextensions.k8s.io/v1", kind: "CustomResourceDefinition" };
    b.api.delete({ ...definition, name: "peers.kilo.squat.ai" });
    run(hub);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /cannot (write|read)/.test(message),
    );
    assert.match(ready.message, /peers.*(404|not found)/i);
    b.api.put(JSON.parse(JSON.stringify(PEER_CRD)));
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
  });

  it("a cluster that does not let its Peers be read is not ready, and status says why; it is still a source", async () => {
    const { hub, b } = await joined();
    for (const verb of ["list", "watch"]) b.refuses.add(`${verb} peers`);
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => /peers.*forbidden/i.test(message),
    );
    assert.equal(ready.status, "False");
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    b.refuses.clear();
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
  });

  it("a Secret that the controller may not read is told", async () => {
    const { hub } = await joined();
    for (const verb of ["list", "watch"]) hub.refuses.add(`${verb} secrets`);
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ message }) => message.includes("Secret kilo/b"),
    );
    assert.match(ready.message, /cannot read .*forbidden/i);
  });

  it("a key that changes is one write in each target", async () => {
    const { hub, b, c } = await joined(2);
    run(hub);
    await until(
      "all Peers",
      () => [...b.peers(), ...c.peers()],
      (peers) => peers.length === 8,
    );
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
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

  it("W20: a check-in of a node causes no planning, a new address does", async () => {
    const { hub, b } = await joined();
    const running = run(hub);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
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

  it("W12, W15, W17: what others own stays as it is, also a preshared key in a Peer of ours", async () => {
    const { hub, b } = await joined();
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

  it("an endpoint that somebody adds to a Peer of ours is taken away again, as an apply alone would not do", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const before = specOf(b, "m--a--a-2").endpoint;
    const wrong = { dnsOrIP: { dns: "wrong.example", ip: "192.0.2.99" }, port: 1 };
    b.api.put({ ...b.peer("m--a--a-2"), spec: { ...specOf(b, "m--a--a-2"), endpoint: wrong } });
    await until(
      "the endpoint",
      () => specOf(b, "m--a--a-2").endpoint,
      (endpoint) => JSON.stringify(endpoint) === JSON.stringify(before),
    );
  });

  it("Peers of the old operator are taken over: none is deleted or made anew", async () => {
    const { hub, b } = await joined();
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
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    assert.deepEqual(
      ["m--a--a-1", "m--a--a-2"].map((name) => b.peer(name)?.metadata.uid),
      uids,
    );
  });

  it("W24: an object that the definition would refuse is told so", async () => {
    const { hub } = await joined();
    const mesh = hub.mesh("m");
    const [a, b] = mesh?.spec?.clusters ?? [];
    const spec = { clusters: [a, { ...b, kubeconfigSecretRef: undefined }] };
    hub.api.put(JSON.parse(JSON.stringify({ ...mesh, spec })));
    run(hub);
    const ready = await until(
      "the reason",
      () => readyOf(hub),
      ({ status }) => status === "False",
    );
    assert.match(ready.message, /has no kubeconfigSecretRef/);
  });

  it("W11: a cluster whose nodes are all gone keeps its Peers until a second list says the same", async () => {
    const { hub, b } = await joined();
    run(hub, { clock: fastClock(20) });
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    const lists = () => b.asked.filter((request) => /(list|watch) nodes$/.test(request)).length;
    const before = lists();
    for (const node of ["b-1", "b-2"]) b.removeNode(node);
    await until(
      "the word",
      () => JSON.stringify(hub.mesh("m")?.status ?? {}),
      (status) => status.includes("RemovalHeld"),
    );
    assert.equal(hub.peers().length, 2);
    await hasPeers(hub, []);
    assert.ok(lists() > before);
  });

  it("W23: a name means another cluster in another namespace", async () => {
    const { hub, b, c } = await joined();
    hub.putSecret(c, { name: "b", namespace: "default" });
    hub.putMesh("n", [{ cluster: hub }, { cluster: c, entry: "b", secret: "b" }], "default");
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await hasPeers(c, ["n--a--a-1", "n--a--a-2"]);
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2", "n--b--c-1", "n--b--c-2"]);
  });

  it("who does not lead reads everything and writes nothing, and goes on at once when it does", async () => {
    const { hub, b } = await joined();
    const before = [hub.api.revision(), b.api.revision()];
    const running = run(hub, { leading: false });
    await sleep(2_000);
    assert.deepEqual([hub.api.revision(), b.api.revision()], before);
    running.lead(true);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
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
