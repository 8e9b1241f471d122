/** Rounds of overlapping faults, each in a new lab. docs/development/testing.md describes the checks. */
import assert from "node:assert/strict";
import { describe, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { metricOf } from "../../../../bench/mesh/demo-mesh.ts";
import { type Lab, scaledTimeout, waitUntilSettled } from "../../../../src/lab/index.ts";
import { exceptionFor, type PlayedFault } from "../../../property/faults/exceptions.ts";
import { drawRound, SCENARIO } from "../../../property/faults/round.ts";
import { eventually, Network, saveState } from "../networks/support.ts";
import { play } from "./play.ts";
import { type CapturedPacket, captureClearPackets, pingAll } from "./traffic.ts";

const SEEDS = process.env.FAULT_SEEDS?.split(",").map(Number) ?? Array.from({ length: 20 }, (_, i) => i + 1);

/** Covers the agents' backoff after an outage of the API server, and a hold time that has doubled. */
const RECOVERY_MS = 100_000;

/** Longer than the hold time, so that gateways that take turns are noticed. */
const QUIET_MS = 8000;

/** An agent repairs its host within 2 s, and notices a rebooted gateway within a few. */
const GRACE_MS = 5000;

describe("overlapping faults", () => {
  for (const seed of SEEDS) test(`seed ${seed}`, (t) => runRound(seed, t));
});

async function runRound(seed: number, t: TestContext): Promise<void> {
  const network = await Network.start(JSON.stringify(SCENARIO));
  const { lab } = network;
  try {
    await waitUntilRecovered(lab);
    const stopCapture = await captureClearPackets(lab);
    const faults = await underTraffic(lab, play(network, drawRound(seed)));
    const failures = await waitUntilRecovered(lab).then(
      () => [],
      (error: Error) => [error.message],
    );
    const timeline = { faults, grace: scaledTimeout(GRACE_MS) / 1000 };
    const packets = (await stopCapture()).map((packet) => ({ packet, name: exceptionFor(packet, timeline) }));
    for (const exception of new Set(packets.flatMap(({ name }) => name ?? [])))
      t.diagnostic(`${packets.filter(({ name }) => name === exception).length} packets ${exception}`);
    const leaks = packets.flatMap(({ packet, name }) => (name === undefined ? packet : []));
    if (failures.length + leaks.length === 0) return;
    await saveState(network, `.build/faults-${seed}.log`);
    assert.fail(
      [
        ...failures,
        ...describeRound(faults, leaks),
        `The nodes' state and logs are in .build/faults-${seed}.log. Repeat the round with:`,
        `FAULT_SEEDS=${seed} node scripts/test.mjs overlapping-faults test/e2e/mesh/overlapping-faults`,
      ].join("\n"),
    );
  } finally {
    await network.stop();
  }
}

async function underTraffic<T>(lab: Lab, work: Promise<T>): Promise<T> {
  let isDone = false;
  const send = async () => {
    // A host may lose power at any moment, and fping returns at once if it has no route.
    while (!isDone) await Promise.allSettled([pingAll(lab), sleep(1000)]);
  };
  const [result] = await Promise.all([
    work.finally(() => {
      isDone = true;
    }),
    send(),
  ]);
  return result;
}

/** Waits until each location agrees on one leader, no agent changes its host any more, and all paths work. */
function waitUntilRecovered(lab: Lab): Promise<void> {
  const applies = async () =>
    Promise.all(
      lab.nodes.map(async (node) => `${node.name}: ${await metricOf(node, "kilomesh_applies_total")}`),
    );
  const assertPaths = async () => {
    const silent = await pingAll(lab);
    assert.ok(silent.length === 0, `no answer: ${silent.join(", ")}`);
  };
  return eventually(async () => {
    await assertPaths();
    await waitUntilSettled(lab.nodes, { paths: [], claims: true, timeout: 30_000 });
    const before = await applies();
    await sleep(QUIET_MS);
    await assertPaths();
    assert.deepEqual(await applies(), before);
  }, RECOVERY_MS);
}

/** The faults, and the flows that leaked, with times in seconds from the first fault. */
function describeRound(faults: readonly PlayedFault[], leaks: readonly CapturedPacket[]): string[] {
  const start = faults[0]?.began ?? 0;
  const period = (...times: number[]) =>
    `${(Math.min(...times) - start).toFixed(1)} to ${(Math.max(...times) - start).toFixed(1)} s`;
  const flowOf = ({ sender, source, destination }: CapturedPacket) =>
    `${sender.name} ${source} ${destination}`;
  return [
    `The round began at ${new Date(start * 1000).toISOString()}.`,
    ...faults.map(({ fault, began, ended }) => `${period(began, ended)}: ${JSON.stringify(fault)}`),
    ...[...new Set(leaks.map(flowOf))].map((flow) => {
      const packets = leaks.filter((packet) => flowOf(packet) === flow);
      return `${period(...packets.map(({ time }) => time))}: ${packets.length} unencrypted, first ${packets[0]?.line}`;
    }),
  ];
}
