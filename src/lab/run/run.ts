/** Runs a scenario: builds the lab, checks all paths, injects the faults, checks again and reports. */
import { setTimeout as sleep } from "node:timers/promises";
import { errorText, unlessAborted } from "../../runtime/index.ts";
import type { ApiKind } from "../control-plane/api-server.ts";
import { type Steps, stepsUntil } from "../demo/terminal/steps.ts";
import { LabError } from "../errors.ts";
import { checkFault, type Heal } from "../faults/index.ts";
import { connectPeers, keepPeersConnected } from "../hosts/peers/connect.ts";
import { Lab, type LabOptions } from "../lab.ts";
import { requireProgram } from "../preflight.ts";
import type { Capture } from "../probes/capture.ts";
import { inEachFamily, type PathEnd, pathsBetween } from "../probes/paths.ts";
import type { Ends, FaultStep, RunPlan } from "../scenario/file/index.ts";
import { OWN_AGENT } from "../scenario/scenario.ts";
import { evaluate, expectedPaths } from "./evaluate.ts";
import { runFault } from "./fault-step.ts";
import { countIdleApplies, timeToConverge } from "./inspect/convergence.ts";
import { inspectHost } from "./inspect/host.ts";
import { findLeaks, meshPrefixes } from "./inspect/leaks.ts";
import { keyOwners } from "./inspect/parse.ts";
import { endsOf, reportPaths, waitForExpected } from "./inspect/paths.ts";
import { collectPlanProblems, collectWarnings } from "./inspect/problems.ts";
import { separateStandbyPeers } from "./inspect/standby-peers.ts";
import { REPORT_VERSION, type Report } from "./report-schema.ts";
import { applyObjects, startAgents } from "./setup.ts";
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
const HEAL_TIMEOUT = 2000;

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
  const run = new ScenarioRun(plan, { ...options, steps: stepsUntil(signal, steps) });
  try {
    await run.build();
    await unlessAborted(run.execute(), signal);
  } catch (error) {
    if (!signal.aborted) run.fail(error);
  }
  try {
    signal.throwIfAborted();
    steps.end();
    const report = run.report();
    await options.show(report, run.lab);
    return report;
  } finally {
    signal.removeEventListener("abort", removing);
    await run.stop();
    steps.end();
  }
}

class ScenarioRun {
  readonly #plan: RunPlan;
  readonly #options: RunOptions;
  readonly #started = performance.now();
  readonly #topologyFlags: readonly string[];
  readonly #ended = new AbortController();
  readonly #results: Omit<Report, "ok" | "failures" | "duration">;
  #lab: Lab | undefined;
  readonly #heals: Heal[] = [];
  #peerSync: Promise<void> | undefined;
  #capture: Capture | undefined;
  /** The number of packets captured before the mesh first converged. */
  #starting = 0;

  constructor(plan: RunPlan, options: RunOptions) {
    this.#plan = plan;
    this.#options = options;
    this.#topologyFlags = topologyFlagsOf(plan.kgFlags);
    this.#results = {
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
        throwFaultError(fault, index, error);
      }
    }
    requireProgram("tcpdump", "detect unencrypted traffic between sites");
    if (faults.length > 0) requireProgram("fping", "measure packet loss");
    for (const [name, { device, iptables }] of this.#plan.agents) {
      if (device === "sidecar") requireProgram("wireguard-go", `run the sidecar of ${name}`);
      if (iptables !== undefined) requireProgram("iptables", `run ${name}`);
    }
    this.#lab = await Lab.start(this.#plan.scenario, {
      ...this.#options,
      report: (step) => this.#options.steps.begin(step),
    });
  }

  async execute(): Promise<void> {
    const { steps, signal } = this.#options;
    const { faults, expect } = this.#plan;
    const lab = this.#lab;
    if (lab === undefined) return;
    const peers = await this.#startMesh(lab);
    await this.#checkPaths(lab, "before", peers);
    for (const [index, fault] of faults.entries()) {
      steps.begin(`fault ${index + 1} of ${faults.length}: ${fault.fault}`);
      const onHeal = (heal: Heal): void => void this.#heals.push(heal);
      const { keepsConnection } = { ...expect.eachFault, ...fault.expect };
      const done = runFault(lab, fault, { signal, onHeal, keepsConnection });
      this.#results.faults.push(await done.catch((error: unknown) => throwFaultError(fault, index, error)));
    }
    if (faults.length > 0) await this.#checkPaths(lab, "after", peers);
    await this.#collectFinalState(lab);
  }

  fail(error: unknown): void {
    this.#results.error = errorText(error);
    if (this.#lab !== undefined) this.#results.warnings = collectWarnings(this.#lab);
  }

  report(): Report {
    const duration = Math.round(performance.now() - this.#started);
    const seen = { ...this.#results, duration };
    const failures = evaluate(this.#plan.expect, this.#plan.faults, seen);
    const { version, scenario, error, ...rest } = seen;
    const ok = failures.length === 0 && error === undefined;
    return { version, scenario, ok, failures, ...(error !== undefined && { error }), ...rest };
  }

  async stop(): Promise<void> {
    this.#ended.abort();
    // Heal first: pending work may be waiting for a process that a fault has frozen.
    const healed = Promise.allSettled(this.#heals.map((heal) => heal()));
    await Promise.race([healed, sleep(HEAL_TIMEOUT, undefined, { ref: false })]);
    await this.#peerSync;
    await this.#lab?.stop();
  }

  async #startMesh(lab: Lab): Promise<PathEnd[]> {
    const { steps, signal, wireguard } = this.#options;
    await applyObjects(lab.controlPlane.api, this.#plan.objects);
    this.#capture = await lab.captureLeaks(meshPrefixes(this.#plan));

    steps.begin("starting kg and pods on every node");
    await startAgents(lab, this.#plan, { wireguard, signal });
    if (lab.peers.length > 0) steps.begin("configuring WireGuard on external peers");
    const peers = await connectPeers(lab, this.#topologyFlags, signal);
    this.#peerSync = keepPeersConnected(lab, {
      topologyFlags: this.#topologyFlags,
      signal: AbortSignal.any([signal, this.#ended.signal]),
    });
    return peers;
  }

  async #checkPaths(lab: Lab, stage: "before" | "after", peers: readonly PathEnd[]): Promise<void> {
    const { steps, signal } = this.#options;
    const { expect, faults, pathTimeout } = this.#plan;
    const expected = expectedPaths(expect, stage);
    steps.begin(stage === "before" ? "waiting for paths" : "waiting for paths after the faults");
    const expectsSmallerMtu = stage === "after" && faults.some(({ fault }) => fault === "mtu");
    const paths = inEachFamily(pathsBetween(await endsOf(lab, this.#plan.ends, peers))).map(
      ({ from, to }) => ({
        from: {
          name: from.name,
          address: from.address,
          prober: from.prober,
          mtu: from.mtu,
          expectsSmallerMtu,
        },
        to,
      }),
    );
    const options = {
      isExpected: (path: Ends) => expected.of(path) === true,
      timeout: pathTimeout,
      progress: (ok: number, all: number) => steps.note(`${ok}/${all}`),
      signal,
    };
    const took = await waitForExpected(paths, options);
    steps.begin("waiting for hosts to converge");
    const still = await timeToConverge(lab.nodes, signal);
    if (stage === "before") this.#starting = this.#capture?.packets().length ?? 0;
    // Probe only after convergence, or a path that is merely not up yet would pass as unreachable.
    steps.begin("checking every path");
    const check = await reportPaths(paths, { ...options, timeout: Math.max(pathTimeout - took, 0) });
    this.#results.looks.push({ stage, took, ...check, ...(still !== undefined && { still }) });
  }

  async #collectFinalState(lab: Lab): Promise<void> {
    const { steps, signal } = this.#options;
    steps.begin("collecting host state and problems");
    const applies = await countIdleApplies(lab.nodes, signal);
    if (applies !== undefined) this.#results.applies = applies;
    const { items } = await lab.controlPlane.objects();
    const owners = keyOwners(items);
    const hosts = await Promise.all(lab.hosts.map((host) => inspectHost(host, owners)));
    this.#results.hosts = hosts.map((host) => separateStandbyPeers(host, items));
    this.#results.problems = await collectPlanProblems(lab, items, this.#topologyFlags, signal);
    this.#results.warnings = collectWarnings(lab);
    const captured = (await this.#capture?.stop()) ?? [];
    // Kilo attaches pods before it has routes, and does not drop their traffic meanwhile.
    const packets = [...this.#plan.firstAgents.values()].every((agent) => agent === OWN_AGENT)
      ? findLeaks(captured, this.#plan, this.#starting)
      : findLeaks(captured.slice(this.#starting), this.#plan);
    this.#results.inClear = { packets: packets.length, first: packets.slice(0, SHOWN_PACKETS) };
  }
}

/** Rethrows an error with the number of the fault that caused it. */
function throwFaultError({ fault }: FaultStep, index: number, error: unknown): never {
  if (!(error instanceof LabError)) throw error;
  throw new LabError(error.code, `cannot inject fault ${index + 1} (${fault}): ${error.message}`, {
    cause: error,
  });
}
