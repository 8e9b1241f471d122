/** Runs one agent through random events, and checks that its host converges and then stays unchanged. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { parseBlockList } from "../../../src/agent/host/block-list.ts";
import { keyOf, peerOf, prefixOf } from "../../../src/agent/testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../../../src/agent/testing/harness.test-kit.ts";
import {
  diffHost,
  type HostChanges,
  isEmptyChange,
  type PlanInput,
  planHost,
} from "../../../src/mesh/index.ts";
import { type AgentEvent, agentEvents, heal } from "./generators/agent-events.ts";
import { runs } from "./runs.ts";

/** Exceeds the sum of the time until a node is stale, the retry backoff and the resync period. */
const SETTLE_MS = 210_000;

describe("an agent after any sequence of events", () => {
  it("converges to the plan for the final objects, then makes no more changes", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(agentEvents(), { minLength: 1, maxLength: 12 }), async (events) => {
        await withHarness(async (harness) => {
          for (const { apply } of events) {
            await apply(harness);
            await harness.advance(60);
          }
          await heal(harness);
          await harness.advance(SETTLE_MS, 500);
          const diff = await diffFromPlan(harness);
          assert.ok(isEmptyChange(diff), `${describeEvents(events)}: ${toJson(diff)}`);
          await assertIdle(harness, events);
        });
      }),
      runs(3),
    );
  });
});

async function withHarness(run: (harness: AgentHarness) => Promise<void>): Promise<void> {
  mockTimers();
  const harness = new AgentHarness({
    peers: [peerOf("lap", { publicKey: keyOf(9), allowedIPs: ["10.5.0.1/32"] })],
  });
  try {
    await harness.converge();
    await run(harness);
  } finally {
    await harness.agent.stop();
    restoreTimers();
  }
}

/** Diffs the host against a plan computed from scratch. Ignores routes that a foreign route blocks. */
async function diffFromPlan(harness: AgentHarness): Promise<HostChanges> {
  const now = Math.floor(Date.now() / 1000);
  const actual = await harness.host.read();
  const plan = planHost(await inputOf(harness, now));
  assert.ok(plan.ready, "the node is in the mesh");
  const changes = diffHost(plan.state, actual, { now });
  const foreign = [...harness.host.kernel.routes.values()].filter(({ protocol }) => protocol === 4);
  const taken = new Set(foreign.map(({ route }) => route.destination.text));
  return {
    ...changes,
    setRoutes: changes.setRoutes.filter(({ destination }) => !taken.has(destination.text)),
  };
}

async function inputOf(
  { cluster, host, tunnels, files, publicKey, privateKey }: AgentHarness,
  now: number,
): Promise<PlanInput> {
  const { links } = await host.facts();
  const outer = links.filter(({ name }) => name !== "kilo0").flatMap(({ addresses }) => addresses);
  const learned = (host.device?.peers ?? []).flatMap(({ publicKey: peer, endpoint, latestHandshake }) => {
    return endpoint === undefined || latestHandshake === 0
      ? []
      : [{ publicKey: peer, endpoint, latestHandshake }];
  });
  return {
    hostname: "a1",
    now,
    nodes: [...cluster.nodes.values()],
    peers: [...cluster.peers.values()],
    blocked: { list: parseBlockList(files.get("blocked.json") ?? ""), requests: [] },
    options: OPTIONS,
    own: {
      publicKey,
      privateKey,
      mtu: 1420,
      learned,
      // Which endpoints have answered is history that only the agent knows.
      endpointProgress: tunnels.progress,
      deviceEndpoints: (host.device?.peers ?? []).flatMap(({ endpoint }) => endpoint?.address ?? []),
      links,
      family: 4,
      addresses: links.flatMap(({ addresses }) => addresses.map(({ address }) => address)),
      connected: outer.map(({ address, length }) => prefixOf(`${address.text}/${length}`)),
    },
    resolve: () => [],
  };
}

/** The options that the harness gives its agent. */
const OPTIONS: PlanInput["options"] = {
  subnet: prefixOf("10.4.0.0/16"),
  granularity: "location",
  encapsulate: "never",
  compatibility: "none",
  local: true,
  topologyLabel: "topology.kubernetes.io/region",
  port: 51820,
  serviceCIDRs: [],
  cni: true,
  routeInternalIP: true,
};

/** Asserts that two resync periods pass without host changes, and with no writes except check-ins. */
async function assertIdle(harness: AgentHarness, events: readonly AgentEvent[]): Promise<void> {
  const { mutations } = harness.host;
  const written = harness.cluster.writes.length;
  await harness.advance(60_000, 500);
  assert.equal(harness.host.mutations, mutations, `${describeEvents(events)}: the host changed while idle`);
  const more = harness.cluster.writes.slice(written);
  assert.ok(more.length <= 3, `${describeEvents(events)}: ${more.length} writes in 60 s`);
  for (const write of more) {
    assert.deepEqual(
      Object.keys(write).sort(),
      ["kilo.squat.ai/last-seen", "kilomesh.io/agent"],
      describeEvents(events),
    );
  }
}

function describeEvents(events: readonly AgentEvent[]): string {
  return events.map(({ description }) => description).join("; ");
}

function toJson(value: unknown): string {
  return JSON.stringify(value, (_, part) => (typeof part === "bigint" ? undefined : part));
}
