/** Secrets that lead to another cluster than their entry means, with API servers of the lab: neither side may lose or get a Peer by it. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fastClock, sleep, type TestCluster, until, userOf } from "./clusters.ts";
import { hasPeers, joining, readyOf, uidsIn } from "./joining.ts";
import { proxyByToken } from "./proxy.ts";

describe("a wrong kubeconfig", () => {
  const { joined, run } = joining();

  it("a Secret with the kubeconfig of another member costs nobody a Peer, however long it stays", async () => {
    const { hub, b, c } = await joined(2);
    run(hub, { clock: fastClock(20) });
    const uids = () => uidsIn(hub, b, c);
    const before = await until("all Peers", uids, (found) => found.length === 12);
    hub.putSecret(c, { name: "b" });
    await until(
      "the word",
      () => readyOf(hub),
      ({ status, message }) => status === "False" && /PodCIDR/.test(message),
    );
    // At this pace, two minutes.
    await sleep(6_000);
    assert.deepEqual(uids(), before);
    hub.putSecret(b);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
    assert.deepEqual(uids(), before);
  });

  it("two Secrets that have each other's kubeconfig cost nobody a Peer, however long they do", async () => {
    const { hub, b, c } = await joined(2);
    run(hub, { clock: fastClock(20) });
    const uids = () => uidsIn(hub, b, c);
    const before = await until("all Peers", uids, (found) => found.length === 12);
    hub.putSecret(c, { name: "b" });
    hub.putSecret(b, { name: "c" });
    await until(
      "the word",
      () => readyOf(hub),
      ({ status, message }) => status === "False" && /^b: .*kubeconfig/.test(message),
    );
    // At this pace, two minutes.
    await sleep(6_000);
    assert.deepEqual(uids(), before);
    hub.putSecret(b);
    hub.putSecret(c);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
    assert.deepEqual(uids(), before);
  });

  it("a kubeconfig that leads to a stranger's cluster writes no Peer there, and status says so", async () => {
    const { hub, b, c } = await joined();
    hub.putSecret(c, { name: "b" });
    run(hub);
    await until(
      "the word",
      () => readyOf(hub),
      ({ status, message }) => status === "False" && /^b: .*another cluster's kubeconfig/.test(message),
    );
    await sleep(1_000);
    assert.deepEqual(c.peers(), []);
    hub.putSecret(b);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await until(
      "ready",
      () => readyOf(hub),
      ({ status }) => status === "True",
    );
  });

  it("a kubeconfig that changes to another server does not take there what was planned for the old one", async () => {
    const { hub, b, c } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putSecret(c, { name: "b" });
    await until(
      "a look",
      () => c.asked.join(),
      (asked) => asked.includes("peers"),
    );
    await sleep(1_000);
    assert.deepEqual(writesIn(c), []);
  });

  it("a credential for which a proxy answers with a stranger's cluster writes no Peer there, and costs none", async () => {
    const { hub, b, c } = await joined();
    const proxy = await proxyByToken(new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster])));
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) =>
        hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token, name: "b" });
      put("of-b");
      run(hub);
      await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
      await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
      const before = uidsIn(hub, b);
      put("of-c");
      await until(
        "the word",
        () => readyOf(hub),
        ({ status, message }) => status === "False" && /^b: .*another cluster's kubeconfig/.test(message),
      );
      hub.addNode("a-3");
      await sleep(1_000);
      assert.deepEqual([c.peers(), uidsIn(hub, b)], [[], before]);
      put("of-b");
      await hasPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
    } finally {
      proxy.close();
    }
  });

  it("a credential that is refused is told, although the cluster is still watched with the one before", async () => {
    const { hub, b } = await joined();
    run(hub);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putSecret(b, { token: "wrong" });
    await until(
      "the word",
      () => readyOf(hub),
      ({ status, message }) => status === "False" && /^a: cannot write into b: .* 401 /.test(message),
    );
    hub.addNode("a-3");
    hub.putSecret(b);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
  });

  it("a credential for which a proxy has no answer at first, and then a stranger's cluster, writes no Peer there", async () => {
    const { hub, b, c } = await joined();
    const served = new Map([["of-b", b]]);
    const proxy = await proxyByToken(served);
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) => hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token });
      put("of-b");
      run(hub);
      await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
      put("of-c");
      // Until it was asked with that.
      await sleep(1_000);
      served.set("of-c", c);
      hub.addNode("a-3");
      await until(
        "the word",
        () => readyOf(hub),
        ({ status, message }) => status === "False" && /^b: .*another cluster's kubeconfig/.test(message),
      );
      assert.deepEqual(writesIn(c), []);
      put("of-b");
      await hasPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
    } finally {
      proxy.close();
    }
  });

  it("a credential for which a proxy answers with a stranger's cluster does not take there what is being written", async () => {
    const { hub, b, c } = await joined();
    const clusters = new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster]));
    let held: Promise<void> | undefined;
    const proxy = await proxyByToken(clusters, async (method) => {
      if (method === "PATCH") await held;
    });
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) => hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token });
      put("of-b");
      run(hub);
      await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
      held = new Promise(() => {});
      for (let index = 3; index <= 20; index++) hub.addNode(`a-${index}`);
      await until("writes", b.peers, (peers) => peers.length > 2);
      put("of-c");
      await until(
        "the word",
        () => readyOf(hub),
        ({ status, message }) => status === "False" && /^b: .*another cluster's kubeconfig/.test(message),
      );
      assert.deepEqual(writesIn(c), []);
    } finally {
      proxy.close();
    }
  });

  it("a kubeconfig that leads to a cluster without pod networks costs nobody a Peer, however long it stays", async () => {
    const { hub, b, c } = await joined();
    for (const node of c.api.list("v1", "Node")) c.api.put({ ...node, spec: {} });
    run(hub, { clock: fastClock(20) });
    await hasPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await hasPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const before = uidsIn(hub, b);
    hub.putSecret(c, { name: "b" });
    // At this pace, two minutes.
    await sleep(6_000);
    assert.deepEqual(uidsIn(hub, b), before);
    assert.deepEqual(c.peers(), []);
    assert.match(readyOf(hub).message, /^b: .*another cluster's kubeconfig/);
    const { problems = [] } = hub.mesh("m")?.status?.clusters?.find(({ name }) => name === "b") ?? {};
    assert.match(
      problems.find(({ reason }) => reason === "RemovalHeld")?.message ?? "",
      /^2 Peers in a are kept .*correct its kubeconfig/,
    );
  });
});

function writesIn({ asked }: TestCluster): string[] {
  return asked.filter((request) => / (patch|create) peers$/.test(request));
}
