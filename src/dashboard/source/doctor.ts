/** Repeats `kgctl doctor` for the dashboard. */

import { AGENT_TIMEOUT_MS, gatherEvidence } from "../../inspection/doctor/index.ts";
import type { MeshSnapshot } from "../../inspection/index.ts";
import type { KubeClient } from "../../kube/index.ts";
import { systemClock as clock, Semaphore } from "../../runtime/index.ts";
import { type ClusterStatus, type NodeSummary, noAnswer } from "../../status/cluster/index.ts";
import { type DoctorReport, diagnose } from "../../status/doctor/index.ts";
import type { Reading } from "../api/index.ts";
import type { LiveMesh } from "./live-mesh.ts";
import { PeriodicReader } from "./periodic-reader.ts";
import { requestCost, weightOf } from "./poll-schedule.ts";

/** In units of `requestCost`. A diagnosis holds all its answers at once, and these take up to 100 MB. */
const SAMPLE_BUDGET = 300;

/** Also in those units. More at once would compete with the polls, and time out on a slow link. */
const CONCURRENT_COST = 32;

const NOT_ASKED = noAnswer(
  "not-asked",
  "in a mesh of this size, the dashboard checks a sample of the agents; `kgctl doctor` checks all",
);

export class LiveDoctor {
  readonly #client: KubeClient;
  readonly #mesh: LiveMesh;
  readonly #reader: PeriodicReader<DoctorReport>;
  #status: ClusterStatus | undefined;
  #symptoms = "";
  #hasRun = false;
  #firstRunAt: number | undefined;
  /** The symptoms at the start of the last run. */
  #diagnosed: string | undefined;

  constructor(client: KubeClient, mesh: LiveMesh, publish: (reading: Reading<DoctorReport>) => void) {
    this.#client = client;
    this.#mesh = mesh;
    this.#reader = new PeriodicReader(publish);
  }

  /** Starts a run if one is due. */
  tick(): void {
    const { snapshot, changes, outages, reading } = this.#mesh;
    const { value: status, error, absent } = reading;
    if (error !== undefined || absent !== undefined) {
      const read = async () => (absent === undefined ? Promise.reject(new Error(error)) : { absent });
      void this.#runIfDue(error ?? absent ?? "", 0, read);
      return;
    }
    if (status === undefined || snapshot === undefined || !this.#mesh.hasPods) return;
    // The first polls come first. Their answers also choose the sample.
    this.#firstRunAt ??= clock.elapsed() + 2 * status.nodes.length;
    if (clock.elapsed() < this.#firstRunAt) {
      this.#reader.clearError();
      return;
    }
    if (status !== this.#status) this.#symptoms = symptomsOf(status);
    this.#status = status;
    // A run that spans an outage blames the agents for it, so the next one comes early.
    void this.#runIfDue(`${changes} ${outages} ${this.#symptoms}`, status.nodes.length, () =>
      this.#run(snapshot, status),
    );
  }

  #runIfDue(symptoms: string, nodes: number, read: () => Promise<Reading<DoctorReport>>): Promise<void> {
    const isPrompt = this.#reader.hasFailed || !this.#hasRun;
    const pause =
      symptoms === this.#diagnosed
        ? { minMs: Math.max(30_000, 50 * nodes), factor: 10 }
        : { minMs: Math.max(2_000, isPrompt ? 0 : 5 * nodes), factor: 0.5 };
    return this.#reader.readIfDue(pause, () => {
      this.#diagnosed = symptoms;
      return read();
    });
  }

  async #run(snapshot: MeshSnapshot, status: ClusterStatus): Promise<Reading<DoctorReport>> {
    this.#hasRun = true;
    this.#reader.clearError();
    const agents = this.#mesh.newAgents(AGENT_TIMEOUT_MS);
    // A node without a running pod is diagnosed without a request.
    const sample = sampleOf({
      ...status,
      nodes: status.nodes.filter(({ name }) => !agents.withoutRequest(name)),
    });
    const queue = new Semaphore(Math.ceil(CONCURRENT_COST / Math.max(1, ...status.nodes.map(requestCost))));
    const evidence = await gatherEvidence(
      this.#client,
      snapshot,
      {
        unavailable: agents.unavailable,
        status: async (node) => {
          if (sample.has(node)) return queue.run(() => agents.status(node));
          // Drops the round-trip times of an earlier sample.
          this.#mesh.addProbe(node, NOT_ASKED);
          return agents.withoutRequest(node) ?? NOT_ASKED;
        },
        readiness: (node) => agents.readiness(node),
        pingPods: (node, addresses) => queue.run(() => agents.pingPods(node, addresses)),
        probe: async (node) => {
          const reply = await queue.run(() => agents.probe(node));
          this.#mesh.addProbe(node, reply);
          return reply;
        },
      },
      () => {},
    );
    // Without the API server, every agent seems to be down, so such a run is repeated.
    const { error } = this.#mesh.reading;
    if (error === undefined) return { value: diagnose(evidence) };
    this.#diagnosed = undefined;
    throw new Error(error);
  }
}

/** Changes when the last diagnosis may no longer hold. */
function symptomsOf({ nodes, brokenPaths = [], relayedTunnels = [] }: ClusterStatus): string {
  return [
    ...nodes.flatMap((node) => (node.role === "leader" ? node.name : [])),
    ...nodes.flatMap((node) => (isSuspect(node) ? `${node.name}:${node.agent.state}` : [])),
    ...brokenPaths.map(({ from, to }) => `${from}>${to.name}`),
    ...relayedTunnels.map(({ from, via, to }) => `${from}>${via}>${to}`),
  ].join(" ");
}

/** The agents to check: the ends of broken paths, then nodes with a fault, leaders, standbys and the rest. */
export function sampleOf({ nodes, brokenPaths = [] }: ClusterStatus): Set<string> {
  const ends = new Set(brokenPaths.flatMap(({ from, to }) => (to.kind === "Node" ? [from, to.name] : from)));
  const rank = (node: NodeSummary) =>
    (ends.has(node.name) ? 2_000 : isSuspect(node) ? 1_000 : 0) + weightOf(node);
  const sample = new Set<string>();
  let cost = 0;
  for (const node of nodes.toSorted((a, b) => rank(b) - rank(a))) {
    cost += requestCost(node);
    if (cost > SAMPLE_BUDGET) break;
    sample.add(node.name);
  }
  return sample;
}

function isSuspect({ role, agent, failoverProblems }: NodeSummary): boolean {
  const isFaulty = agent.state === "unknown" ? agent.reason !== "not-asked" : agent.state !== "ready";
  return isFaulty || role === "excluded" || failoverProblems !== undefined;
}
