/** How the controller follows a failover. Each cluster is one location, and the tests play its agents. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { versionWithClaim, versionWithLevel } from "../../../src/mesh/fixtures.test-kit.ts";
import { agentAnnotation, PEER_ANNOTATIONS } from "../../../src/mesh/index.ts";
import { sleep, type TestCluster, until } from "./clusters.ts";
import { readyOf, untilPeers, untilReady, useMeshFixture } from "./fixture.ts";

interface Agent {
  readonly level?: number;
  readonly claim?: number;
  readonly ageSeconds?: number;
}

/** The first node is the elected one, so it announces the tunnel address. */
function checkIn(
  cluster: TestCluster,
  index: number,
  { level = 3, claim, ageSeconds = 0 }: Agent = {},
): void {
  const name = `${cluster.name}-${index}`;
  const lastSeen = Math.floor(Date.now() / 1000) - ageSeconds;
  const version = versionWithLevel("0.1.0", level);
  const node = cluster.api.get({ apiVersion: "v1", kind: "Node", name }) ?? assert.fail(name);
  const annotations = {
    ...node.metadata.annotations,
    "kilo.squat.ai/granularity": "location",
    "kilo.squat.ai/wireguard-ip": index === 1 ? `100.64.${cluster.number}.1/24` : "",
    "kilo.squat.ai/last-seen": String(lastSeen),
    "kilomesh.io/agent": agentAnnotation(claim ? versionWithClaim(version, claim, "") : version, lastSeen),
  };
  cluster.api.put(JSON.parse(JSON.stringify({ ...node, metadata: { ...node.metadata, annotations } })));
}

const allowedIPs = (cluster: TestCluster, peer: string) =>
  (cluster.peer(peer)?.spec as { allowedIPs?: string[] } | undefined)?.allowedIPs ?? [];

/** The Peers in `target` that carry the pods of the first node of `source`. */
const carriers = (target: TestCluster, source: TestCluster) =>
  target.peers().filter((peer) => allowedIPs(target, peer).includes(`10.${source.number}.1.0/24`));

/** The gateways that each Peer in the cluster names. */
const named = (cluster: TestCluster) =>
  cluster.peers().map((peer) => cluster.peer(peer)?.metadata.annotations?.[PEER_ANNOTATIONS.gateways] ?? "");

const untilEqual = (what: string, read: () => readonly string[], expected: readonly string[]) =>
  until(what, read, (seen) => seen.join() === expected.join());

describe("a failover in a joined cluster", () => {
  const { startMesh, run } = useMeshFixture();

  async function start(levelOfB = 3) {
    const { hub: a, b } = await startMesh();
    for (const index of [1, 2]) {
      checkIn(a, index);
      checkIn(b, index, { level: levelOfB });
    }
    const controller = run(a);
    await untilReady(a);
    return { a, b, controller };
  }

  test("a standby is a Peer with one address, which the status does not count", async () => {
    const { a, b, controller } = await start();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const annotations = b.peer("m--a--a-2")?.metadata.annotations ?? {};
    assert.equal(annotations[PEER_ANNOTATIONS.segment], "100.64.1.1");
    assert.deepEqual(allowedIPs(b, "m--a--a-2"), [`${annotations[PEER_ANNOTATIONS.probeAddress]}/32`]);
    assert.deepEqual(
      a.mesh("m")?.status?.clusters?.map(({ registeredPeers }) => registeredPeers),
      [1, 1],
    );
    assert.equal(controller.metric("peers_standing"), 1);
  });

  test("both ends move to the claimant and back, and no prefix is ever on two Peers", async () => {
    const { a, b } = await start();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    const before = allowedIPs(b, "m--a--a-1");
    let most = 0;
    b.onRequest = () => {
      most = Math.max(most, carriers(b, a).length);
    };
    checkIn(a, 2, { claim: 1 });
    await untilEqual("the prefixes", () => allowedIPs(b, "m--a--a-2"), before);
    await untilEqual("the gateways", () => named(a), ["a-2", "a-2"]);
    // Only a changed spec makes an older controller apply the Peer again, which removes the annotation.
    assert.ok(allowedIPs(a, "m--b--b-1").length > new Set(allowedIPs(a, "m--b--b-1")).size);
    checkIn(a, 1, { claim: 2 });
    await untilEqual("the prefixes", () => allowedIPs(b, "m--a--a-1"), before);
    await untilEqual("the gateways", () => named(a), ["", ""]);
    assert.equal(most, 1);
  });

  test("a cluster of older agents gets no standbys and no annotations, but follows", async () => {
    const { a, b } = await start(2);
    checkIn(a, 2, { claim: 1 });
    await untilPeers(b, ["m--a--a-2"]);
    await untilEqual("the gateways", () => named(a), ["a-2"]);
    assert.deepEqual(b.peer("m--a--a-2")?.metadata.annotations ?? {}, {});
  });

  test("the standbys go at once when an older agent appears", async () => {
    const { a, b } = await start();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    checkIn(b, 2, { level: 2 });
    await Promise.all([untilPeers(b, ["m--a--a-1"]), untilPeers(a, ["m--b--b-1"])]);
  });

  test("while the other cluster cannot be written, the previous gateway keeps serving it", async () => {
    const { a, b } = await start();
    await untilPeers(b, ["m--a--a-1", "m--a--a-2"]);
    b.forbidden.add("patch peers").add("delete peers");
    checkIn(a, 2, { claim: 1 });
    await until(
      "Ready=False",
      () => readyOf(a).status,
      (status) => status === "False",
    );
    assert.deepEqual([carriers(b, a), named(a)], [["m--a--a-1"], ["", ""]]);
    b.forbidden.clear();
    await untilEqual("the gateways", () => named(a), ["a-2", "a-2"]);
  });

  test("a segment does not move while its own cluster cannot be told", async () => {
    const { a, b, controller } = await start();
    await untilPeers(a, ["m--b--b-1", "m--b--b-2"]);
    controller.setLeader(false);
    checkIn(b, 2, { claim: 1 });
    await sleep(500);
    await b.api.close();
    await sleep(500);
    controller.setLeader(true);
    await sleep(1_000);
    assert.deepEqual(carriers(a, b), ["m--b--b-1"]);
  });

  test("the claimant keeps the segment, and stays named, when the elected node goes stale", async () => {
    const { hub: a, b } = await startMesh();
    checkIn(a, 1, { ageSeconds: 120 });
    checkIn(a, 2, { claim: 1 });
    for (const index of [1, 2]) checkIn(b, index);
    run(a);
    await untilPeers(b, ["m--a--a-2"]);
    await untilEqual("the gateways", () => named(a), ["a-2", "a-2"]);
  });
});
