/** Probes the neighbours over the VXLAN link until all have answered. See `src/mesh/plan/vxlan-trial.ts`. */
import {
  hostProblem,
  type NodeObject,
  type Problem,
  startingVxlanTrials,
  VXLAN_LINK,
  VXLAN_PORT,
  type VxlanProbe,
  type VxlanTrial,
  type VxlanTrials,
} from "../../mesh/index.ts";
import { WorkQueue } from "../../runtime/index.ts";
import type { AgentDependencies } from "../dependencies.ts";
import type { AgentOptions } from "../options.ts";
import { echoRequest } from "../probe/addressing.ts";

const PROBE_TIMEOUT_MS = 1_000;
const ROUND_INTERVAL_MS = 2_000;

/** Bounds the probes that a closed port costs in a large location, where it may stay closed for good. */
const PROBES_PER_ROUND = 16;

/** About 10 s, which gives a neighbour's agent the time to add its route for the answer. */
const ROUNDS_BEFORE_REPORT = 4;

export class VxlanTrialRunner {
  readonly #options: AgentOptions;
  readonly #deps: AgentDependencies;
  readonly #onChange: () => void;
  readonly #queue: WorkQueue;
  #trials: VxlanTrials | undefined;
  #trial: VxlanTrial | undefined;
  /** By node name, the number of unanswered rounds, or `answered`. */
  #results = new Map<string, number | "answered">();

  /** @param onChange called when the trial has ended, or its problem has changed */
  constructor(options: AgentOptions, deps: AgentDependencies, onChange: () => void) {
    this.#options = options;
    this.#deps = deps;
    this.#onChange = onChange;
    this.#queue = new WorkQueue({
      clock: deps.clock,
      reconcile: (_key, signal) => this.#probeRound(signal),
      retryPolicy: () => ({ failed: () => ROUND_INTERVAL_MS, succeeded() {} }),
    });
    this.#queue.start();
  }

  /** The first call must get the Node as the previous agent left it. */
  trials(localNode: NodeObject): VxlanTrials {
    const { topologyLabel } = this.#options.mesh;
    this.#trials ??= startingVxlanTrials(localNode, this.#deps.nodes.items().values(), topologyLabel);
    return this.#trials;
  }

  /** Call it once the plan's routes are installed. */
  update(trial: VxlanTrial | undefined): void {
    this.#trial = trial;
    this.#results = new Map(trial?.probes.map(({ node }) => [node, this.#results.get(node) ?? 0]));
    if (this.#results.size > 0) this.#queue.addAfter(ROUND_INTERVAL_MS);
  }

  /** Names only the first silent neighbour, which bounds the problems of a large location. */
  get problems(): Problem[] {
    const [node] = [...this.#results].find(([, result]) => Number(result) >= ROUNDS_BEFORE_REPORT) ?? [];
    if (node === undefined) return [];
    const message = `Node ${node} does not answer over VXLAN, so this host keeps its routes without VXLAN; allow UDP port ${VXLAN_PORT} between the nodes of the location`;
    return [hostProblem(this.#options.hostname, "vxlan-unanswered", message)];
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #probeRound(signal: AbortSignal): Promise<void> {
    const before = this.problems[0]?.message;
    const round = this.#unanswered().slice(0, PROBES_PER_ROUND);
    const answers = await Promise.all(round.map((probe) => this.#isAnswered(probe, signal)));
    for (const [index, { node }] of round.entries()) {
      const missed = this.#results.get(node);
      if (typeof missed === "number") this.#results.set(node, answers[index] ? "answered" : missed + 1);
    }
    const isComplete = this.#unanswered().length === 0;
    const hasPassed = isComplete && this.#results.size > 0 && !this.#trial?.awaitsUpgrade;
    if (hasPassed) this.#trials = { forIPv6: false, forAll: false };
    if (hasPassed || this.problems[0]?.message !== before) this.#onChange();
    if (!isComplete) this.#queue.addAfter(answers.every(Boolean) ? 0 : ROUND_INTERVAL_MS);
  }

  #unanswered(): VxlanProbe[] {
    return this.#trial?.probes.filter(({ node }) => this.#results.get(node) !== "answered") ?? [];
  }

  /** TCP serves hosts that filter ICMP, and agents that may not send it. Any port will do, as a reset counts. */
  async #isAnswered({ source, target }: VxlanProbe, signal: AbortSignal): Promise<boolean> {
    const { prober } = this.#deps;
    const request = echoRequest(
      { path: "ipip", address: target, source, through: VXLAN_LINK },
      PROBE_TIMEOUT_MS,
    );
    const answers = await Promise.all([
      prober.echo(request, signal).then(({ kind }) => kind === "reply"),
      prober.connect({ ...request, port: VXLAN_PORT }, signal),
    ]);
    return answers.includes(true);
  }
}
