import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Clock, systemClock } from "../../runtime/index.ts";
import { type MeshSketch, simulate } from "../../status/doctor/evidence.test-kit.ts";
import { type AgentEvidence, diagnose, liveStatus } from "../../status/doctor/index.ts";
import type { TunnelStatus } from "../../status/index.ts";
import { askAgents } from "./agents.ts";

function agentOf(sketch: MeshSketch, node: string): AgentEvidence {
  const { mesh } = simulate(sketch);
  return ("agents" in mesh ? mesh.agents.get(node) : undefined) ?? assert.fail(node);
}

/** Runs doctor on two agents. A probe round takes 2 s. Returns the number of rounds, and the findings. */
async function run(status: (node: string, rounds: number) => AgentEvidence["status"], failingRounds: number) {
  const rounds = new Map<string, number>();
  const clock: Clock = Object.create(systemClock, {
    elapsed: { value: () => 2_000 * Math.max(0, ...rounds.values()) },
  });
  const agents = {
    status: async (node: string) => status(node, rounds.get(node) ?? 0),
    async probe(node: string) {
      await Promise.resolve();
      const done = rounds.get(node) ?? 0;
      rounds.set(node, done + 1);
      return agentOf({ size: 2, drops: () => done < failingRounds }, node).probes[0] ?? assert.fail();
    },
    readiness: () => assert.fail(),
    pingPods: () => assert.fail(),
  };
  const evidence = simulate({ size: 2 });
  const mesh = { ...evidence.mesh, agents: await askAgents(agents, ["n1", "n2"], clock, () => {}) };
  return { rounds: rounds.get("n1"), findings: diagnose({ ...evidence, mesh }).findings };
}

/** Returns the number of probe rounds, and the codes of the findings. */
async function ask(counters: MeshSketch["drops"], failingRounds: number) {
  const { rounds, findings } = await run((node, done) => {
    const { status, laterStatus = status } = agentOf({ size: 2, drops: counters ?? (() => false) }, node);
    return done > 0 ? laterStatus : status;
  }, failingRounds);
  return [rounds, ...findings.map(({ code }) => code)];
}

/** The tunnel never answers. `peer` gives a node's WireGuard peer after a number of probe rounds. */
async function askDeadTunnel(peer: (node: string, rounds: number) => Partial<TunnelStatus>) {
  const { rounds, findings } = await run((node, done) => {
    const [tunnel = assert.fail()] = liveStatus(agentOf({ size: 2 }, node).status)?.tunnels ?? [];
    return agentOf({ size: 2, live: () => ({ tunnels: [{ ...tunnel, ...peer(node, done) }] }) }, node).status;
  }, Number.POSITIVE_INFINITY);
  return [rounds, ...findings.map(({ code, details }) => `${code} ${details?.direction}`)];
}

describe("askAgents", () => {
  it("probes a healthy mesh once", async () => assert.deepEqual(await ask(undefined, 0), [1]));

  it("stops after a second round if the counters show the direction", async () =>
    assert.deepEqual(await ask((from) => from === "n1", 9), [2, "no-handshake"]));

  it("waits for WireGuard's retry before it reports a loss in both directions", async () =>
    assert.deepEqual(await askDeadTunnel((_node, rounds) => ({ sentBytes: 148 * (10 + rounds) })), [
      3,
      "no-handshake both",
    ]));

  it("waits longer, but not forever, if the agents may have reset the counters of new peers", async () => {
    const firstArrivalIn = (round: number) => (node: string, rounds: number) => ({
      sentBytes: 148 * (1 + rounds),
      receivedBytes: node === "n2" && rounds >= round ? 148 : 0,
    });
    assert.deepEqual(await askDeadTunnel(firstArrivalIn(4)), [4, "no-handshake inbound"]);
    assert.deepEqual(await askDeadTunnel(firstArrivalIn(99)), [6, "no-handshake both"]);
  });

  it("does not wait if neither end can start a handshake", async () =>
    assert.equal((await askDeadTunnel(() => ({ inboundOnly: true })))[0], 2));

  it("waits for WireGuard's retry if both ends receive packets, but no longer", async () => {
    assert.deepEqual(await ask(undefined, 2), [3]);
    assert.deepEqual(await ask(undefined, 9), [3, "tunnel-no-reply"]);
  });
});
