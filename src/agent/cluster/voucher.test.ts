import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { PathProber } from "../../linux/index.ts";
import { key, NOW, peer } from "../../mesh/fixtures.test-kit.ts";
import { vouchTag } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { type MeshInput, meshNodes, topologyAt } from "../failover/fixtures.test-kit.ts";
import { startVoucher } from "./voucher.ts";

interface Situation extends MeshInput {
  /** The addresses that answer echoes. */
  readonly answering: readonly string[];
  readonly leaderForwards?: boolean;
  /** Answers the probes of a host that may not send echoes. */
  readonly connect?: PathProber["connect"];
}

/** Whether `hostname` vouches for a1, whose agent is late. */
async function vouches(
  hostname: string,
  { answering, leaderForwards = false, connect, ...input }: Situation,
) {
  const objects = meshNodes({ a1: { lastSeen: NOW - 50 } });
  const nodes = new Map(objects.map((object) => [object.metadata.name, object]));
  const topology = topologyAt(hostname, { ...input, nodes: objects });
  const clock = createFakeClock(NOW * 1000);
  const echo: PathProber["echo"] = async ({ target }) =>
    answering.includes(target.text) ? { kind: "reply", rttMs: 1 } : { kind: "lost" };
  let announced: readonly string[] = [];
  const stop = startVoucher({
    hostname,
    port: 1108,
    nodes: { items: () => nodes },
    prober: { echo, connect: connect ?? (async () => false), whyUnavailable: () => connect && "no NET_RAW" },
    clock,
    topology: () => topology,
    privateLink: () => "eth0",
    leaderForwards: () => leaderForwards,
    onChange: (tags) => {
      announced = tags;
    },
  });
  for (let step = 0; step < 4; step++) await clock.advance(2_000);
  stop();
  return announced.includes(vouchTag(nodes.get("a1") ?? assert.fail()));
}

describe("a leader whose agent is late", () => {
  it("is vouched for by its standbys only while it forwards", async () => {
    assert.equal(await vouches("a2", { answering: ["10.1.0.1"] }), false);
    for (const standby of ["a2", "a3"])
      assert.equal(await vouches(standby, { answering: [], leaderForwards: true }), true);
  });

  it("is vouched for by a remote leader only while a node behind it answers", async () => {
    assert.equal(await vouches("b1", { answering: ["10.4.0.1"] }), false);
    assert.equal(await vouches("b1", { answering: ["10.1.0.2"] }), true);
  });

  it("is not vouched for by a remote leader because of its own firewall's resets", async () => {
    assert.equal(await vouches("b1", { answering: [], connect: async () => true }), true);
    assert.equal(await vouches("b1", { answering: [], connect: async (probe) => !probe.isForwarded }), false);
  });

  it("is vouched for after a failover, unless a Peer waits for the election", async () => {
    const situation = { answering: ["10.1.0.1"], claims: new Map([["a2", 1]]) };
    const peers = [peer("laptop", { publicKey: key(77), allowedIPs: ["10.5.0.1/32"] })];
    assert.equal(await vouches("a2", situation), true);
    assert.equal(await vouches("a2", { ...situation, peers }), false);
  });
});
