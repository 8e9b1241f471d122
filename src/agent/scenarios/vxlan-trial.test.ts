import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { AGENT_ANNOTATION, ANNOTATIONS, MAIN_TABLE, POLICY_TABLE } from "../../mesh/index.ts";
import {
  AgentHarness,
  DEFAULTS,
  mockTimers,
  restoreTimers,
  threeNodes,
} from "../testing/harness.test-kit.ts";

/** What agents announce: before the VXLAN link, before trials, and now. */
const WITHOUT_LINK = "0.1.0";
const WITHOUT_TRIALS = "0.1.0+level3";
const CURRENT = "1.0.0+level3+vxlan-probes";
const ON_TRIAL = "1.0.0+level3+no-vxlan+vxlan-probes+vxlan-trial";

/** The first address of a2's pod CIDR. */
const NEIGHBOUR = "fd00:42:0:2::1";

describe("the VXLAN link of a node with IPv6 pods", () => {
  let harness: AgentHarness;
  beforeEach(mockTimers);
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  /** @param previous the version of a1's previous agent; undefined for a new node */
  async function start(previous: string | undefined, neighbour: string): Promise<void> {
    const nodes = threeNodes().map((node, i) => ({
      ...node,
      spec: { podCIDRs: [`10.244.${i}.0/24`, `fd00:42:0:${i + 1}::/64`] },
    }));
    harness = new AgentHarness({ nodes, agent: { mesh: { ...DEFAULTS.mesh, encapsulate: "always" } } });
    announce("a2", neighbour);
    announce("b1", CURRENT);
    if (previous !== undefined) {
      harness.cluster.annotate("a1", { [ANNOTATIONS.key]: harness.publicKey });
      announce("a1", previous);
    }
    await harness.converge();
  }

  function announce(name: string, version: string): void {
    const now = String(Math.floor(Date.now() / 1000));
    harness.cluster.annotate(name, { [ANNOTATIONS.lastSeen]: now, [AGENT_ANNOTATION]: `${version} ${now}` });
  }

  const linkTo = (text: string, table = MAIN_TABLE) =>
    [...harness.host.kernel.routes.values()].find(
      ({ route }) => route.kind === "unicast" && route.destination.text === text && route.table === table,
    )?.route.link;
  const podLink = () => linkTo("fd00:42:0:2::/64");
  const probeLink = () => linkTo(`${NEIGHBOUR}/128`, POLICY_TABLE);
  const announced = () => harness.cluster.nodes.get("a1")?.metadata.annotations?.[AGENT_ANNOTATION] ?? "";
  const report = () =>
    harness.agent.status.mesh?.problems.find(({ reason }) => reason === "vxlan-unanswered");
  const everUsedVxlan = () =>
    harness.applied.some(({ setRoutes }) =>
      setRoutes.some(({ link, table }) => link === "vxlan" && table === MAIN_TABLE),
    );

  for (const answers of ["pingable", "connectable"] as const) {
    it(`is reported and unused after an upgrade, until the neighbour is ${answers} through it`, async () => {
      await start(WITHOUT_LINK, ON_TRIAL);
      announce("a2", CURRENT);
      await harness.advance(60_000);
      assert.deepEqual([podLink(), probeLink()], ["private", "vxlan"]);
      assert.match(announced(), /\+no-vxlan\+/, "agents without trials must not send VXLAN either");
      assert.match(report()?.message ?? "", /Node a2 .* UDP port 4790/);
      assert.deepEqual(harness.agent.status.notReady, []);

      await harness.restart();
      await harness.advance(10_000);
      assert.equal(everUsedVxlan(), false);

      harness[answers].add(NEIGHBOUR);
      await harness.advance(5_000);
      assert.deepEqual([podLink(), probeLink(), report()], ["vxlan", undefined, undefined]);
      assert.doesNotMatch(announced(), /no-vxlan|trial/);
    });
  }

  it("stays unused while a neighbour's answer would not test the way back", async () => {
    await start(WITHOUT_LINK, WITHOUT_TRIALS);
    harness.pingable.add(NEIGHBOUR);
    await harness.advance(60_000);
    assert.deepEqual([podLink(), probeLink(), report()], ["private", undefined, undefined]);
    announce("a2", CURRENT);
    await harness.advance(5_000);
    assert.equal(podLink(), "vxlan");
  });

  it("stays unused on a node that joins a location on trial", async () => {
    await start(undefined, ON_TRIAL);
    announce("a2", CURRENT);
    await harness.advance(10_000);
    assert.equal(podLink(), "private");
  });

  it("carries only the answers to a neighbour that is, or is about to be, on trial", async () => {
    await start(WITHOUT_TRIALS, WITHOUT_LINK);
    assert.equal(probeLink(), "vxlan");
    announce("a2", ON_TRIAL);
    await harness.advance(1_000);
    assert.deepEqual([podLink(), probeLink()], ["private", "vxlan"]);
  });

  for (const previous of [WITHOUT_TRIALS, CURRENT, undefined]) {
    it(`is used at once, without a probe, after ${previous ?? "no agent"}`, async () => {
      await start(previous, WITHOUT_TRIALS);
      assert.deepEqual([podLink(), probeLink()], ["vxlan", undefined]);
      assert.doesNotMatch(JSON.stringify(harness.cluster.writes), /no-vxlan/);
    });
  }
});
