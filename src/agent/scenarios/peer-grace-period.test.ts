/** Traffic to another cluster must stay encrypted while its Peers are rewritten. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { CLUSTERMESH_LABELS, type PeerObject } from "../../mesh/index.ts";
import { keyOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

function remote(name: string, key: number, allowedIPs: readonly string[]): PeerObject {
  const labels = { [CLUSTERMESH_LABELS.mesh]: "m", [CLUSTERMESH_LABELS.source]: "b" };
  return { metadata: { name, labels }, spec: { publicKey: keyOf(key), allowedIPs } };
}

describe("the grace period of a ClusterMesh Peer", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  const networksOf = (harness: AgentHarness, key: number) =>
    harness
      .peer(keyOf(key))
      ?.allowedIPs.map(({ text }) => text)
      .sort();

  it("leaves the host unchanged if the Peer returns under another name a second later", async () => {
    const harness = new AgentHarness({ peers: [remote("m--b--n", 9, ["10.2.1.0/24"])] });
    await harness.converge();
    const before = harness.applied.length;
    harness.cluster.removePeer("m--b--n");
    await harness.advance(1_000);
    harness.cluster.setPeer(remote("m--x--n", 9, ["10.2.1.0/24"]));
    await harness.advance(7_000);
    assert.equal(harness.applied.length, before);
    await harness.agent.stop();
  });

  it("ends after five seconds, and does not apply to other Peers", async () => {
    const laptop = { metadata: { name: "lap" }, spec: { publicKey: keyOf(8), allowedIPs: ["10.5.0.1/32"] } };
    const harness = new AgentHarness({ peers: [remote("m--b--n", 9, ["10.2.1.0/24"]), laptop] });
    await harness.converge();
    harness.cluster.removePeer("m--b--n");
    harness.cluster.removePeer("lap");
    await harness.advance(1_000);
    assert.deepEqual([networksOf(harness, 8), networksOf(harness, 9)], [undefined, ["10.2.1.0/24"]]);
    await harness.advance(5_000);
    assert.equal(networksOf(harness, 9), undefined);
    await harness.agent.stop();
  });

  it("keeps a prefix with its old Peer until another Peer claims it", async () => {
    const [services, pods] = ["10.96.0.0/16", "10.2.1.0/24"];
    const harness = new AgentHarness({
      peers: [remote("m--b--n", 9, [pods, services]), remote("m--b--o", 8, ["10.2.2.0/24"])],
    });
    await harness.converge();
    harness.cluster.setPeer(remote("m--b--n", 9, [pods]));
    await harness.advance(1_000);
    assert.deepEqual(networksOf(harness, 9), [pods, services]);
    harness.cluster.setPeer(remote("m--b--o", 8, ["10.2.2.0/24", services]));
    await harness.advance(1_000);
    assert.deepEqual([networksOf(harness, 9), networksOf(harness, 8)], [[pods], ["10.2.2.0/24", services]]);
    await harness.agent.stop();
  });

  it("ends at once if the Peer gets a new key", async () => {
    const harness = new AgentHarness({ peers: [remote("m--b--n", 9, ["10.2.1.0/24", "10.2.7.0/24"])] });
    await harness.converge();
    harness.cluster.setPeer(remote("m--b--n", 7, ["10.2.1.0/24"]));
    await harness.advance(1_000);
    assert.deepEqual([networksOf(harness, 9), networksOf(harness, 7)], [undefined, ["10.2.1.0/24"]]);
    await harness.agent.stop();
  });
});
