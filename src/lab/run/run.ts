/** Runs a scenario: builds the lab, checks all paths, injects the faults, checks again and reports. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorMessage } from "../../runtime/index.ts";
import type { ApiKind } from "../api-server.ts";
import { connectPeers } from "../connect-peers.ts";
import { LabError } from "../errors.ts";
import { checkFault, type Heal } from "../faults/index.ts";
import { keepPeersConnected } from "../keep-peers.ts";
import { Lab, type LabOptions } from "../lab.ts";
import { requireProgram } from "../preflight.ts";
import type { Capture } from "../probes/capture.ts";
import { type PathEnd, pathsBetween } from "../probes/paths.ts";
import type { Ends, FaultStep, RunPlan } from "../scenario/file/index.ts";
import { type Steps, stepsUntil } from "../steps.ts";
import { unlessAborted } from "../unless-aborted.ts";
import { appliesAtRest } from "./applies.ts";
import { expectedPaths } from "./expected-paths.ts";
import { applyObjects } from "./extra-objects.ts";
import { runFault } from "./fault-step.ts";
import { lookAtHost } from "./host-look.ts";
import { meshPrefixes, packetsInClear } from "./in-clear.ts";
import { judge } from "./judge.ts";
import { keyOwners } from "./key-owners.ts";
import { logWarnings } from "./log-warnings.ts";
import { endsOf, lookAtPaths, waitForWanted } from "./paths-look.ts";
import { planProblems } from "./plan-problems.ts";
import { REPORT_VERSION, type Report } from "./report-schema.ts";
import { timeToRest } from "./rest.ts";
import { startAgents } from "./start-agents.ts";
import { topologyFlagsOf } from "./topology-flags.ts";

export interface RunOptions extends Omit<LabOptions, "wireguard" | "signal" | "api"> {
  readonly api: ApiKind;
  readonly wireguard: "userspace" | "kernel";
  readonly steps: Steps;
  /** Aborts the run and removes the lab. */
  readonly signal: AbortSignal;
  /** Receives the report before the lab is removed. `lab` is undefined if it could not be built. */
  readonly show: (report: Report, lab: Lab | undefined) => Promise<void>;
}

/** The number of leaked packets that a report lists. */
const SHOWN_PACKETS = 10;

/**
 * Milliseconds to wait for active faults to heal. Removing the lab then ends everything except their timers
 * in this process.
 */
const LAST_HEALING = 2000;

/**
 * Runs a scenario and always removes its lab. A failure to build the lab or inject a fault is returned in the
 * report's `error`.
 *
 * @throws the signal's reason if it aborts
 */
export async function runScenario(plan: RunPlan, options: RunOptions): Promise<Report> {
  const { signal, steps } = options;
  // Acknowledge the interrupt immediately: the current step may take a moment to stop.
  const removing = (): void => steps.begin("removing the lab");
  signal.addEventListener("abort", removing, { once: true });
  const running = new Running(plan, { ...options, steps: stepsUntil(signal, steps) });
  try {
    await running.build();
    await unlessAborted(signal, running.toTheEnd());
  } catch (error) {
    if (!signal.aborted) running.fail(error);
  }
  try {
    signal.throwIfAborted();
    steps.end();
    const report = running.report();
    await options.show(report, running.lab);
    return report;
  } finally {
    signal.removeEventListener("abort", removing);
    await running.stop();
    steps.end();
  }
}

class Running {
  readonly #plan: RunPlan;
  readonly #options: RunOptions;
  readonly #started = performance.now();
  readonly #topologyFlags: readonly string[];
  readonly #ended = new AbortController();
  readonly #seen: Omit<Report, "ok" | "failures" | "duration">;
  #lab: Lab | undefined;
  readonly #heals: Heal[] = [];
  #keeping: Promise<void> | undefined;
  #capture: Capture | undefined;
  /** The number of packets captured before the mesh first converged. */
  #starting = 0;

  constructor(plan: RunPlan, options: RunOptions) {
    this.#plan = plan;
    this.#options = options;
    this.#topologyFlags = topologyFlagsOf(plan.kgFlags);
    this.#seen = {
      version: REPORT_VERSION,
      scenario: plan.scenario.name,
      wireguard: options.wireguard,
      api: options.api,
      looks: [],
      faults: [],
      hosts: [],
      problems: [],
      warnings: [],
      inClear: { packets: 0, first: [] },
    };
  }

  get lab(): Lab | undefined {
    return this.#lab;
  }

  async build(): Promise<void> {
    const { faults } = this.#plan;
    for (const [index, fault] of faults.entries()) {
      try {
        checkFault(fault, this.#options.api);
      } catch (error) {
        refuseFault(fault, index, error);
      }
    }
    requireProgram("tcpdump", "detect unencrypted traffic between sites");
    if (faults.length > 0) requireProgram("fping", "measure packet loss");
    this.#lab = await Lab.start(this.#plan.scenario, {
      ...this.#options,
      report: (step) => this.#options.steps.begin(step),
    });
  }

  async toTheEnd(): Promise<void> {
    const { steps, signal } = this.#options;
    const { faults } = this.#plan;
    const lab = this.#lab;
    if (lab === undefined) return;
    const peers = await this.#bringUp(lab);
    await this.#look(lab, "before", peers);
    for (const [index, fault] of faults.entries()) {
      steps.begin(`fault ${index + 1} of ${faults.length}: ${fault.fault}`);
      const onHeal = (heal: Heal): void => void this.#heals.push(heal);
      const done = runFault(lab, fault, { signal, onHeal });
      this.#seen.faults.push(await done.catch((error: unknown) => refuseFault(fault, index, error)));
    }
    if (faults.length > 0) await this.#look(lab, "after", peers);
    await this.#takeStock(lab);
  }

  fail(error: unknown): void {
    this.#seen.error = errorMessage(error);
    if (this.#lab !== undefined) this.#seen.warnings = logWarnings(this.#lab);
  }

  report(): Report {
    const duration = Math.round(performance.now() - this.#started);
    const seen = { ...this.#seen, duration };
    const failures = judge(this.#plan.expect, this.#plan.faults, seen);
    const { version, scenario, error, ...rest } = seen;
    const ok = failures.length === 0 && error === undefined;
    return { version, scenario, ok, failures, ...(error !== undefined && { error }), ...rest };
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    // Heal first: pending work may be waiting for a process that a fault has frozen.
    const healed = Promise.allSettled(this.#heals.map((heal) => heal()));
    await Promise.race([healed, sleep(LAST_HEALING, undefined, { ref: false })]);
    await this.#keeping;
    await this.#lab?.stop();
  }

  async #bringUp(lab: Lab): Promise<PathEnd[]> {
    const { steps, signal, wireguard } = this.#options;
    await applyObjects(lab.controlPlane.api, this.#plan.objects);
    this.#capture = await lab.captureLeaks(meshPrefixes(this.#plan));

    steps.begin("starting kg and pods on every node");
    await startAgents(lab, this.#plan, { wireguard, signal });
    if (lab.peers.length > 0) steps.begin("configuring WireGuard on external peers");
    const peers = await connectPeers(lab, this.#topologyFlags, signal);
    this.#keeping = keepPeersConnected(lab, {
      topologyFlags: this.#topologyFlags,
      signal: AbortSignal.any([signal, this.#ended.signal]),
    });
    return peers;
  }

  async #look(lab: Lab, stage: "before" | "after", peers: readonly PathEnd[]): Promise<void> {
    const { steps, signal } = this.#options;
    const { expect, patience } = this.#plan;
    const expected = expectedPaths(expect, stage);
    steps.begin(stage === "before" ? "waiting for paths" : "waiting for paths after the faults");
    const paths = pathsBetween(await endsOf(lab, this.#plan.ends, peers));
    const options = {
      isWanted: (path: Ends) => expected.of(path) === true,
      patience,
      progress: (ok: number, all: number) => steps.note(`${ok}/${all}`),
      signal,
    };
    const took = await waitForWanted(paths, options);
    steps.begin("waiting for hosts to converge");
    const still = await timeToRest(lab.nodes, signal);
    if (stage === "before") this.#starting = this.#capture?.packets().length ?? 0;
    // Probe only after convergence, or a path that is merely not up yet would pass as unreachable.
    steps.begin("checking every path");
    const look = await lookAtPaths(paths, { ...options, patience: Math.max(patience - took, 0) });
    this.#seen.looks.push({ stage, took, ...look, ...(still !== undefined && { still }) });
  }

  async #takeStock(lab: Lab): Promise<void> {
    const { steps, signal } = this.#options;
    steps.begin("collecting host state and problems");
    const applies = await appliesAtRest(lab.nodes, signal);
    if (applies !== undefined) this.#seen.applies = applies;
    const { items } = await lab.controlPlane.objects();
    const owners = keyOwners(items);
    this.#seen.hosts = await Promise.all(lab.hosts.map((host) => lookAtHost(host, owners)));
    this.#seen.problems = await planProblems(lab, items, this.#topologyFlags, signal);
    this.#seen.warnings = logWarnings(lab);
    const packets = packetsInClear((await this.#capture?.stop()) ?? [], this.#plan, this.#starting);
    this.#seen.inClear = { packets: packets.length, first: packets.slice(0, SHOWN_PACKETS) };
  }
}

/** Rethrows an error with the number of the fault that caused it. */
function refuseFault({ fault }: FaultStep, index: number, error: unknown): never {
  if (!(error instanceof LabError)) throw error;
  throw new LabError(error.code, `cannot inject fault ${index + 1} (${fault}): ${error.message}`, {
    cause: error,
  });
}
