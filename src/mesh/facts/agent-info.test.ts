import assert from "node:assert/strict";
import test from "node:test";
import {
  address,
  K1,
  NOW,
  planInput,
  twoLocations,
  versionWithClaim,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { planAgent } from "../plan/agent.ts";
import { finish } from "../steps.ts";
import { AGENT_LEVEL, agentInfoOf, claimEpochIn, formatAgentInfo } from "./agent-info.ts";
import { locationOf } from "./annotations.ts";
import { checkInPatch, withAnnotations } from "./own-annotations.ts";

const VERSION = versionWithLevel("1.0.0");
const OLD = versionWithLevel("0.1.0", 2);
const [A1 = assert.fail(), ...OTHERS] = twoLocations();
const LOCATION = locationOf(A1, "") ?? "";

const running = (node: NodeObject, version: string) =>
  withAnnotations(node, checkInPatch({ now: NOW, version }));

/** The epoch that a1 publishes. */
function published({ recorded = 0, direct = 0, location = LOCATION, previous = VERSION, others = VERSION }) {
  const own = running(A1, recorded > 0 ? versionWithClaim(previous, recorded, location) : previous);
  const nodes = [own, ...OTHERS.map((node) => running(node, others))];
  const { version } = finish(
    planAgent(planInput("a1", { nodes, claims: new Map([["a1", direct]]) }), {
      publicKey: K1,
      agent: { version: "1.0.0", level: AGENT_LEVEL },
      discovered: { external: address("198.51.100.1") },
    }),
  );
  return claimEpochIn(agentInfoOf(running(A1, version)), LOCATION);
}

test("an agent records its claim on its Node, and keeps the one that it finds there", () => {
  assert.deepEqual([{ direct: 3 }, { recorded: 2 }, { recorded: 2, direct: 3 }].map(published), [3, 2, 3]);
});

test("an agent withdraws a claim that no longer counts", () => {
  assert.equal(published({ recorded: 2, direct: 2, others: OLD }), 0);
  assert.equal(published({ recorded: 2, previous: OLD }), 0);
  assert.equal(published({ recorded: 2, location: "elsewhere" }), 0);
  assert.equal(published({ recorded: 2 ** 31 }), 0);
});

test("the suffixes have the spelling and order that released agents read", () => {
  const text = "0.1.0+level3+pause+vouchab.c1+no-vxlan+vxlan-probes+vxlan-trial+nat+gateway7.x9+no-tunnel";
  const info = {
    version: "0.1.0",
    level: 3,
    vouches: ["ab", "c1"],
    vxlan: { isRefused: true, answersProbes: true, isOnTrial: true },
    isBehindNat: true,
    claim: { epoch: 7, locationTag: "x9" },
    hasWireGuardFailure: true,
    offersPause: true,
  };
  assert.equal(formatAgentInfo(info), text);
  assert.deepEqual(agentInfoOf(running(A1, text)), info);
  assert.deepEqual(agentInfoOf(running(A1, text.replace("+nat", "+national+nat"))), info);
  assert.equal(formatAgentInfo(agentInfoOf(running(A1, "0.1.0+national"))), "0.1.0");
});
