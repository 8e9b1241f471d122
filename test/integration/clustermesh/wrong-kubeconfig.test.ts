/** A Secret that leads to the wrong cluster must not create or remove a Peer on either side. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fastClock, sleep, type TestCluster, until, userOf } from "./clusters.ts";
import { peerUids, readyOf, untilPeers, untilReady, untilUnready, useMeshFixture } from "./fixture.ts";
import { proxyByToken } from "./proxy.ts";

describe("a wrong kubeconfig", () => {
  const { startMesh, run } = useMeshFixture();

  it("of another member removes no Peer, however long it stays", async () => {
    const { hub, b, c } = await startMesh(2);
    run(hub, { clock: fastClock(20) });
    const uids = () => peerUids(hub, b, c);
    const before = await until("all Peers", uids, (found) => found.length === 12);
    hub.putSecret(c, { name: "b" });
    await untilUnready(hub, /PodCIDR/);
    // Two minutes on the fast clock.
    await sleep(6_000);
    assert.deepEqual(uids(), before);
    hub.putSecret(b);
    await untilReady(hub);
    assert.deepEqual(uids(), before);
  });

  it("in two Secrets that were swapped removes no Peer, however long they stay", async () => {
    const { hub, b, c } = await startMesh(2);
    run(hub, { clock: fastClock(20) });
    const uids = () => peerUids(hub, b, c);
    const before = await until("all Peers", uids, (found) => found.length === 12);
    hub.putSecret(c, { name: "b" });
    hub.putSecret(b, { name: "c" });
    await untilUnready(hub, /^b: .*kubeconfig/);
    // Two minutes on the fast clock.
    await sleep(6_000);
    assert.deepEqual(uids(), before);
    hub.putSecret(b);
    hub.putSecret(c);
    await untilReady(hub);
    assert.deepEqual(uids(), before);
  });

  it("of an unrelated cluster creates no Peer there, and is reported", async () => {
    const { hub, b, c } = await startMesh();
    hub.putSecret(c, { name: "b" });
    run(hub);
    await untilUnready(hub, /^b: .*another cluster's kubeconfig/);
    await sleep(1_000);
    assert.deepEqual(c.peers(), []);
    hub.putSecret(b);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    await untilReady(hub);
  });

  it("with another server does not write the Peers planned for the old one there", async () => {
    const { hub, b, c } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putSecret(c, { name: "b" });
    await until(
      "a request for Peers",
      () => c.requests.join(),
      (requests) => requests.includes("peers"),
    );
    await sleep(1_000);
    assert.deepEqual(writesIn(c), []);
  });

  it("that a proxy routes to an unrelated cluster creates and removes no Peer", async () => {
    const { hub, b, c } = await startMesh();
    const proxy = await proxyByToken(new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster])));
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) =>
        hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token, name: "b" });
      put("of-b");
      run(hub);
      await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
      await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
      const before = peerUids(hub, b);
      put("of-c");
      await untilUnready(hub, /^b: .*another cluster's kubeconfig/);
      hub.addNode("a-3");
      await sleep(1_000);
      assert.deepEqual([c.peers(), peerUids(hub, b)], [[], before]);
      put("of-b");
      await untilPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
    } finally {
      proxy.close();
    }
  });

  it("with a rejected token is reported while the watches still run on the old token", async () => {
    const { hub, b } = await startMesh();
    run(hub);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    hub.putSecret(b, { token: "wrong" });
    await untilUnready(hub, /^a: cannot write to b: .* 401 /);
    hub.addNode("a-3");
    hub.putSecret(b);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
  });

  it("that a proxy first fails and then routes to an unrelated cluster creates no Peer there", async () => {
    const { hub, b, c } = await startMesh();
    const served = new Map([["of-b", b]]);
    const proxy = await proxyByToken(served);
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) => hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token });
      put("of-b");
      run(hub);
      await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
      put("of-c");
      // Lets the first identity check fail.
      await sleep(1_000);
      served.set("of-c", c);
      hub.addNode("a-3");
      await untilUnready(hub, /^b: .*another cluster's kubeconfig/);
      assert.deepEqual(writesIn(c), []);
      put("of-b");
      await untilPeers(b, ["m--a--a-1", "m--a--a-2", "m--a--a-3"]);
    } finally {
      proxy.close();
    }
  });

  it("that a proxy routes to an unrelated cluster does not redirect writes in flight", async () => {
    const { hub, b, c } = await startMesh();
    const clusters = new Map([b, c].map((cluster) => [`of-${cluster.name}`, cluster]));
    const proxy = await proxyByToken(clusters, async (method) => {
      if (method === "PATCH" && b.peers().length > 2) await new Promise(() => {});
    });
    try {
      for (const { name, tokens } of [b, c]) tokens[`of-${name}`] = userOf(`of-${name}`);
      const put = (token: string) => hub.putSecret({ ...b, api: { ...b.api, url: proxy.url } }, { token });
      put("of-b");
      run(hub);
      await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
      for (let index = 3; index <= 20; index++) hub.addNode(`a-${index}`);
      await until("writes", b.peers, (peers) => peers.length > 2);
      put("of-c");
      await untilUnready(hub, /^b: .*another cluster's kubeconfig/);
      assert.deepEqual(writesIn(c), []);
    } finally {
      proxy.close();
    }
  });

  it("of a cluster without pod CIDRs removes no Peer, however long it stays", async () => {
    const { hub, b, c } = await startMesh();
    for (const node of c.api.list("v1", "Node")) c.api.put({ ...node, spec: {} });
    run(hub, { clock: fastClock(20) });
    await untilPeers(hub, ["m--b--b-1", "m--b--b-2"]);
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const before = peerUids(hub, b);
    hub.putSecret(c, { name: "b" });
    // Two minutes on the fast clock.
    await sleep(6_000);
    assert.deepEqual(peerUids(hub, b), before);
    assert.deepEqual(c.peers(), []);
    assert.match(readyOf(hub).message, /^b: .*another cluster's kubeconfig/);
    const { problems = [] } = hub.mesh("m")?.status?.clusters?.find(({ name }) => name === "b") ?? {};
    assert.match(
      problems.find(({ reason }) => reason === "RemovalHeld")?.message ?? "",
      /^2 Peers in a are kept .*correct its kubeconfig/,
    );
  });
});

function writesIn({ requests }: TestCluster): string[] {
  return requests.filter((request) => / (patch|create) peers$/.test(request));
}
