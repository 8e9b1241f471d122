/** Runs a drawn network in the lab. Every path must work or be named by a finding, and nothing may leak. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { dump } from "js-yaml";
import {
  applyFault,
  checkTransfers,
  type Path,
  type PathEnd,
  scaledTimeout,
} from "../../../../src/lab/index.ts";
import { parseDuration, pathName } from "../../../../src/lab/scenario/file/index.ts";
import type { ScenarioFile } from "../../../../src/lab/scenario/file/schema.ts";
import { familyOf } from "../../../../src/lab/scenario/scenario.ts";
import { Semaphore } from "../../../../src/runtime/index.ts";
import type { AgentReport as StatusPage } from "../../../../src/status/index.ts";
import { drawNetwork } from "../../../property/networks/generator.ts";
import { NetworkModel } from "../../../property/networks/model.ts";
import {
  type AgentReport,
  judge,
  type ProbedPath,
  type Verdict,
} from "../../../property/networks/verdict.ts";
import { Network, saveState } from "./support.ts";

/** Agents report a broken path within 30 s, so a false alarm can take as long to appear. */
const QUIET_MS = 30_000;

/** For the agents to try all endpoints, and to report or withdraw their findings. */
const DEADLINE_MS = 60_000;

const PING_TIMEOUT_MS = 1000;

/** Pings on a broken path mostly wait. */
const PARALLEL_PINGS = 16;

export interface Outcome extends Verdict {
  readonly scenario: ScenarioFile;
  readonly leaks: readonly string[];
  /** Whether a tunnel that carries traffic ran through a relay at the end. */
  readonly isRelayed: boolean;
  readonly reports: readonly AgentReport[];
}

export async function runSeed(seed: number): Promise<Outcome> {
  const scenario = drawNetwork(seed);
  const network = await Network.start(dump(scenario));
  try {
    await joinNodes(network);
    await sleep(QUIET_MS);
    const model = new NetworkModel(network.plan);
    network.markUp();
    const verdict = await settle(network, model);
    const exposed = model.exposedAddresses.map((address) => new RegExp(` ${address}[ .:]`));
    const leaks = (await network.leaks()).filter(
      (packet) => !exposed.some((address) => address.test(packet)),
    );
    const pages = await Promise.all(network.lab.nodes.map(({ name }) => network.page(name, "/status")));
    const isRelayed = pages.some((page) =>
      (JSON.parse(page) as StatusPage).live?.tunnels.some(({ relay }) => relay),
    );
    const outcome = { scenario, ...verdict, leaks, isRelayed };
    if (!isSound(outcome) || outcome.leaks.length > 0) await saveState(network, `.build/seed-${seed}.log`);
    return outcome;
  } finally {
    await network.stop();
  }
}

function isSound({ faults, falseAlarms }: Verdict): boolean {
  return faults.length === 0 && falseAlarms.length === 0;
}

/** Pods send between the joins, so that a leak while the mesh forms is captured. */
async function joinNodes(network: Network): Promise<void> {
  const send = async () => {
    // A pattern must match some path, and the first node may be alone.
    const paths = await network.paths("pod-* -> *");
    await ping(
      paths.filter(({ to }) => to.name.startsWith("pod-")),
      100,
    );
  };
  await send();
  for (const step of network.plan.faults) {
    await applyFault(network.lab, step);
    await Promise.all([send(), sleep(parseDuration(step.settle ?? "0s"))]);
  }
}

/** Probes all paths, and then the broken ones until the verdict is clean or the deadline passes. */
async function settle(network: Network, model: NetworkModel) {
  const deadline = Date.now() + scaledTimeout(DEADLINE_MS);
  const results = new Map<string, ProbedPath>();
  let open = (await network.paths()).filter(
    ({ from, to }) => !model.isFirewalled(endpointOf(from).node, endpointOf(to).node, to.address),
  );
  for (;;) {
    const checked = await checkTransfers(await ping(open, PING_TIMEOUT_MS));
    for (const { from, to, result } of checked) {
      const family = familyOf(to.address);
      const name = pathName({ from: from.name, to: to.name, family });
      results.set(name, { name, from: endpointOf(from), to: endpointOf(to), failure: result.reason });
    }
    open = checked.filter(({ result }) => !result.ok);
    const reports = await Promise.all(network.lab.nodes.map(({ name }) => reportOf(network, name)));
    const verdict = judge(model, [...results.values()], reports);
    if (isSound(verdict) || Date.now() > deadline) return { ...verdict, reports };
    await sleep(5000);
  }
}

function ping(paths: readonly Path[], timeout: number) {
  const semaphore = new Semaphore(PARALLEL_PINGS);
  return Promise.all(
    paths.map(({ from, to }) =>
      semaphore.run(async () => {
        const result = await from.prober.pings(to.address, Math.min(from.mtu, to.mtu), timeout);
        return { from, to, result };
      }),
    ),
  );
}

function endpointOf({ name, address }: PathEnd): ProbedPath["from"] {
  return { node: name.replace(/^pod-/, ""), address, isPod: name.startsWith("pod-") };
}

async function reportOf(network: Network, node: string): Promise<AgentReport> {
  const { mesh, live } = JSON.parse(await network.page(node, "/status")) as StatusPage;
  return {
    node,
    leader: mesh?.segment?.leader,
    broken: (live?.paths?.broken ?? []).map(({ to, cause }) => ({ to: to.name, cause })),
    problems: (mesh?.problems ?? []).map(({ object, reason }) => ({ node: object.name, reason })),
  };
}

/** Lines of each kind in a failure message. */
const SHOWN = 12;

/** On failure, saves and prints a scenario that expects the failed paths to work. */
export function assertSound(seed: number, { scenario, faults, falseAlarms, leaks, reports }: Outcome): void {
  const lists = [
    faults.map(({ path, message }) => `${path.name}: ${message} (${path.failure})`),
    falseAlarms,
    leaks.map((packet) => `unencrypted: ${packet}`),
  ];
  if (lists.every((list) => list.length === 0)) return;
  const reachable = faults.slice(0, SHOWN).map(({ path }) => path.name);
  const expect = scenario.faults?.length ? { reachable: [], after: { reachable } } : { reachable };
  const text = dump({ ...scenario, patience: "90s", expect }, { flowLevel: 3 });
  const file = `.build/seed-${seed}.yaml`;
  writeFileSync(file, text);
  const findings = reports.map(({ node, leader, broken, problems }) => {
    const named = [
      ...broken.map(({ to, cause }) => `${cause} ${to}`),
      ...problems.map((each) => `${each.reason} ${each.node}`),
    ];
    return `${node} (leader ${leader}) reports: ${named.join(", ") || "nothing"}`;
  });
  const counts = `${faults.length} failed paths, ${falseAlarms.length} false alarms, ${leaks.length} leaks`;
  const shown = lists.flatMap((list) => list.slice(0, SHOWN));
  assert.fail(
    [`seed ${seed}: ${counts}`, ...shown, ...findings, `Reproduce with: bin/lab run ${file}`, text].join(
      "\n",
    ),
  );
}
