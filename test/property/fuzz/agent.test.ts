/** One agent through whatever happens: after quiet its host is what the plan for the last objects says, and then nothing is done any more. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { keyOf, peerOf, prefixOf } from "../../../src/agent/testing/fake-cluster.test-kit.ts";
import { holdClock, releaseClock, Stage } from "../../../src/agent/testing/harness.test-kit.ts";
import {
  diffHost,
  type HostChanges,
  isEmptyChange,
  type PlanInput,
  planHost,
} from "../../../src/mesh/index.ts";
import { type Happening, happenings, heal } from "./happenings.ts";
import { runs } from "./runs.ts";

/** Longer than deleted nodes are remembered, a pass is put off after failures, and the pause to the next resync lasts, together. */
const QUIET_MS = 210_000;

describe("an agent, whatever happens in whatever order", () => {
  it("has the plan for the last objects on its host after quiet, and does nothing at rest", async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(happenings(), { minLength: 1, maxLength: 12 }), async (list) => {
        await withStage(async (stage) => {
          for (const { happen } of list) {
            await happen(stage);
            await stage.advance(60);
          }
          await heal(stage);
          await stage.advance(QUIET_MS, 500);
          const rest = await differenceOf(stage);
          assert.ok(isEmptyChange(rest), `${told(list)}: ${shown(rest)}`);
          await assertRest(stage, list);
        });
      }),
      runs(3),
    );
  });
});

async function withStage(run: (stage: Stage) => Promise<void>): Promise<void> {
  holdClock();
  const stage = new Stage({ peers: [peerOf("lap", { publicKey: keyOf(9), allowedIPs: ["10.5.0.1/32"] })] });
  try {
    await stage.converge();
    await run(stage);
  } finally {
    await stage.agent.stop();
    releaseClock();
  }
}

/** What lies between the host and a plan that is made with no memory of all that happened. Foreign routes keep their places. */
async function differenceOf(stage: Stage): Promise<HostChanges> {
  const now = Math.floor(Date.now() / 1000);
  const actual = await stage.host.read();
  const plan = planHost(await inputOf(stage, now));
  assert.ok(plan.ready, "the agent takes part");
  const changes = diffHost(plan.state, actual, { now });
  const foreign = [...stage.host.kernel.routes.values()].filter(({ protocol }) => protocol === 4);
  const taken = new Set(foreign.map(({ route }) => route.destination.text));
  return {
    ...changes,
    setRoutes: changes.setRoutes.filter(({ destination }) => !taken.has(destination.text)),
  };
}

async function inputOf({ cluster, host, publicKey, privateKey }: Stage, now: number): Promise<PlanInput> {
  const { links } = await host.facts();
  const outer = links.filter(({ name }) => name !== "kilo0").flatMap(({ addresses }) => addresses);
  const heard = (host.device?.peers ?? []).flatMap(({ publicKey: peer, endpoint, latestHandshake }) => {
    return endpoint === undefined || latestHandshake === 0
      ? []
      : [{ publicKey: peer, endpoint, latestHandshake }];
  });
  return {
    hostname: "a1",
    now,
    nodes: [...cluster.nodes.values()],
    peers: [...cluster.peers.values()],
    options: OPTIONS,
    own: {
      publicKey,
      privateKey,
      mtu: 1420,
      learned: heard,
      addresses: links.flatMap(({ addresses }) => addresses.map(({ address }) => address)),
      connected: outer.map(({ address, length }) => prefixOf(`${address.text}/${length}`)),
    },
    resolve: () => [],
  };
}

/** As the stage starts its agents. */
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

/** Two resyncs long: no call that changes something, and no write but the check-ins. */
async function assertRest(stage: Stage, list: readonly Happening[]): Promise<void> {
  const { mutations } = stage.host;
  const written = stage.cluster.writes.length;
  await stage.advance(60_000, 500);
  assert.equal(stage.host.mutations, mutations, `${told(list)}: the host is changed at rest`);
  const more = stage.cluster.writes.slice(written);
  assert.ok(more.length <= 3, `${told(list)}: ${more.length} writes in 60 s`);
  for (const write of more) {
    assert.deepEqual(Object.keys(write).sort(), ["kilo.squat.ai/last-seen", "kilomesh.io/agent"], told(list));
  }
}

function told(list: readonly Happening[]): string {
  return list.map(({ what }) => what).join("; ");
}

function shown(value: unknown): string {
  return JSON.stringify(value, (_, part) => (typeof part === "bigint" ? undefined : part));
}
