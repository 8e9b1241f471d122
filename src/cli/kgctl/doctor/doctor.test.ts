import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Clock, systemClock } from "../../../runtime/index.ts";
import { type MeshSketch, simulate } from "../../../status/doctor/evidence.test-kit.ts";
import { type AgentEvidence, diagnose } from "../../../status/doctor/index.ts";
import { palette } from "../../output/terminal.ts";
import { askAgents } from "./agents.ts";
import { reportText } from "./text.ts";

function agentOf(sketch: MeshSketch, node: string): AgentEvidence {
  const { mesh } = simulate(sketch);
  return ("agents" in mesh ? mesh.agents.get(node) : undefined) ?? assert.fail(node);
}

/** Asks two agents whose rounds take 2 s. Returns the number of rounds, and the codes found. */
async function ask(counters: MeshSketch["drops"], failingRounds: number) {
  const rounds = new Map<string, number>();
  const clock: Clock = Object.create(systemClock, {
    elapsed: { value: () => 2_000 * Math.max(0, ...rounds.values()) },
  });
  const agents = {
    async status(node: string) {
      const { status, laterStatus = status } = agentOf({ size: 2, drops: counters ?? (() => false) }, node);
      return rounds.has(node) ? laterStatus : status;
    },
    async probe(node: string) {
      await Promise.resolve();
      const done = rounds.get(node) ?? 0;
      rounds.set(node, done + 1);
      return agentOf({ size: 2, drops: () => done < failingRounds }, node).probes[0] ?? assert.fail();
    },
    readiness: () => assert.fail(),
  };
  const evidence = simulate({ size: 2 });
  const mesh = { ...evidence.mesh, agents: await askAgents(agents, ["n1", "n2"], clock, () => {}) };
  return [rounds.get("n1"), ...diagnose({ ...evidence, mesh }).findings.map(({ code }) => code)];
}

describe("askAgents", () => {
  it("probes a healthy mesh once", async () => assert.deepEqual(await ask(undefined, 0), [1]));

  it("stops after a second round if the counters show the direction", async () =>
    assert.deepEqual(await ask((from) => from === "n1", 9), [2, "no-handshake"]));

  it("waits for WireGuard's retry before it reports a loss in both directions", async () =>
    assert.deepEqual(await ask(() => true, 9), [3, "no-handshake"]));

  it("waits for WireGuard's retry if both ends receive packets, but no longer", async () => {
    assert.deepEqual(await ask(undefined, 2), [3]);
    assert.deepEqual(await ask(undefined, 9), [3, "tunnel-no-reply"]);
  });
});

describe("reportText", () => {
  it("lets no agent write control characters to the terminal", () => {
    const live = () => ({ forwarding: { foreignDrops: ["\x1b[2Jchain"], error: "\x1b]0;title\x07" } });
    const text = reportText(diagnose(simulate({ size: 2, live })), palette({ isTerminal: () => false }));
    assert.match(
      text,
      /^error forwarding-dropped: Nodes n1 and n2\n.*\?\[2Jchain.*Not checked:\n {2}- forwarding on n1 and n2: \?/s,
    );
    assert.doesNotMatch(text, /[^\P{Cc}\n]/u);
  });
});
