/**
 * Reports problems as Events on Nodes and Peers, and as Peer conditions. One agent writes them: the holder of
 * a Lease. What only one host can see is left to `HostReports`. The mesh does not depend on any of this, so it
 * works without the permissions.
 */
import { randomBytes } from "node:crypto";
import {
  createElector,
  createEventRecorder,
  type Elector,
  type EventRecorder,
  isForbidden,
  type KubeClient,
  type ObjectWarning,
  PEERS,
} from "../../kube/index.ts";
import {
  EVENTS_COMPONENT,
  EVENTS_LEASE,
  EVENTS_LEASE_NAMESPACE,
  lastSeenOf,
  type NodeObject,
  runsKilomesh,
} from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { eventReason, type MeshStatus, type ProblemGroup } from "../../status/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../../telemetry/index.ts";
import type { StatusSubscriber } from "../dependencies.ts";
import { HostReports, isReportedByHost } from "./host-reports.ts";
import type { AgentMetrics } from "./metrics.ts";
import { statusUpdates, type WatchedPeer } from "./peer-condition.ts";
import { PeerStatusWriter } from "./peer-status.ts";

const REQUIRED_PERMISSIONS =
  "a Role in kube-system with apiGroups [coordination.k8s.io], resources [leases], verbs [get, create, patch], " +
  'and one in default with apiGroups [""], resources [events], verbs [list, create, patch]';

const CRD_ADVICE =
  "the CustomResourceDefinition peers.kilo.squat.ai has no status; apply the one from Kilomesh";

/** Tolerates two failed hosts, and keeps all other agents from polling the Lease. */
const MAX_CANDIDATES = 3;

/** A node outside the mesh is a candidate only if its check-in is this close to the local one. */
const CANDIDATE_ALIVE_SECONDS = 90;

export interface ProblemEventsOptions {
  readonly client: Pick<KubeClient, "get" | "list" | "create" | "patch" | "patchStatus">;
  readonly nodes: { items(): ReadonlyMap<string, NodeObject> };
  readonly peers: { items(): ReadonlyMap<string, WatchedPeer> };
  readonly hostname: string;
  readonly log: Logger;
  readonly metrics: Pick<AgentMetrics, "writes" | "writesEvents">;
  readonly clock: Clock;
}

export class ProblemEvents {
  readonly #options: ProblemEventsOptions;
  readonly #elector: Elector;
  readonly #recorder: EventRecorder;
  readonly #hostReports: HostReports;
  readonly #statusWriter: PeerStatusWriter;
  readonly #warnings: WarnOnce;
  #isCandidate = false;
  #isStopped = false;
  #cancelTimer = () => {};

  readonly subscriber: StatusSubscriber = ({ reconcile, mesh }) => {
    if (reconcile.result === "applied" && mesh !== undefined) this.update(mesh);
  };

  constructor(options: ProblemEventsOptions) {
    const { client, peers, hostname, metrics, clock, log } = options;
    this.#options = options;
    this.#warnings = createWarnOnce(log);
    this.#elector = createElector({
      client,
      namespace: EVENTS_LEASE_NAMESPACE,
      name: EVENTS_LEASE,
      clock,
      identity: `${hostname}_${randomBytes(4).toString("hex")}`,
      onChange: (leading) => this.#setLeading(leading),
      onFailure: (error, retryInMs) => this.#handleFailure("lease", error, retryInMs),
      onContact: (wrote) => {
        if (wrote) metrics.writes.add(1, { kind: "lease" });
        this.#warnings.clear("lease");
      },
    });
    const recorder = (component: string, mayWrite?: () => boolean) =>
      createEventRecorder({
        client,
        component,
        host: hostname,
        clock,
        mayWrite,
        onWritten: () => {
          metrics.writes.add(1, { kind: "event" });
          this.#warnings.clear("event");
        },
        onFailure: (error, retryInMs) => this.#handleFailure("event", error, retryInMs),
      });
    this.#recorder = recorder(EVENTS_COMPONENT, () => this.#elector.leading);
    const statusWriter = (mayWrite: () => boolean) =>
      new PeerStatusWriter({
        client,
        peers,
        clock,
        mayWrite,
        onWritten: () => {
          metrics.writes.add(1, { kind: "status" });
          this.#warnings.clear("status");
          this.#updateElection();
        },
        onUnavailable: (error) => {
          this.#warnings.raise({
            key: "status",
            message: "cannot write Peer status; the mesh is not affected",
            context: { error, advice: error === undefined ? CRD_ADVICE : undefined },
          });
          this.#updateElection();
        },
        onFailure: (error, retryInMs) => log.debug("cannot write the status of a Peer", { error, retryInMs }),
      });
    this.#statusWriter = statusWriter(() => this.#elector.leading);
    this.#hostReports = new HostReports({
      hostname,
      peers,
      clock,
      // A recorder resolves all Events of its component for which it sees no problem.
      recorder: recorder(`${EVENTS_COMPONENT}/${hostname}`),
      statusWriter: statusWriter(() => true),
      eventFor: (problem) => this.#eventFor(problem),
    });
  }

  /** Sets the current problems. Writes happen in the background. */
  update(mesh: Pick<MeshStatus, "problems" | "nodes">): void {
    if (this.#isStopped) return;
    const { hostname, nodes, peers } = this.#options;
    this.#hostReports.update(mesh);
    const events = mesh.problems.flatMap((problem) =>
      isReportedByHost(problem) ? [] : (this.#eventFor(problem) ?? []),
    );
    const updates = statusUpdates(mesh.problems, peers.items(), mesh.nodes);
    const hasWork = events.length > 0 || updates.length > 0 || this.#recorder.dueInMs !== undefined;
    // Choosing candidates scans all nodes, so it is skipped when there is nothing to write.
    this.#isCandidate =
      hasWork && leaseCandidates(nodes.items().values(), mesh.nodes, hostname).includes(hostname);
    if (this.#isCandidate) this.#recorder.setWarnings(events);
    this.#statusWriter.setUpdates(updates);
    this.#updateElection();
  }

  /** Releases the Lease, so that another agent can continue. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTimer();
    await Promise.all([this.#recorder.stop(), this.#hostReports.stop(), this.#statusWriter.stop()]);
    await this.#elector.stop();
    this.#setLeading(false);
  }

  /** Host and Option problems get no Event, because the Lease holder does not see those of other hosts. */
  #eventFor({ object: { kind, name }, reason, message }: ProblemGroup): ObjectWarning | undefined {
    if (kind !== "Node" && kind !== "Peer") return undefined;
    const target = (kind === "Node" ? this.#options.nodes : this.#options.peers).items().get(name);
    if (target === undefined) return undefined;
    const apiVersion = kind === "Node" ? "v1" : `${PEERS.group}/${PEERS.version}`;
    return {
      object: { apiVersion, kind, name, uid: target.metadata.uid },
      reason: eventReason(reason),
      message,
    };
  }

  /** Competes for the Lease only while a write is due, so that a healthy mesh makes no requests. */
  #updateElection(): void {
    this.#cancelTimer();
    const dueInMs =
      this.#isCandidate && !this.#isStopped
        ? Math.min(this.#recorder.dueInMs ?? Infinity, this.#statusWriter.nextWriteInMs ?? Infinity)
        : Infinity;
    if (dueInMs === 0) this.#elector.start();
    else void this.#elector.stop();
    if (dueInMs > 0 && dueInMs < Infinity) {
      this.#cancelTimer = this.#options.clock.after(dueInMs, () => this.#updateElection());
    }
  }

  #setLeading(leading: boolean): void {
    const { metrics, log } = this.#options;
    metrics.writesEvents.set(leading ? 1 : 0);
    log.debug(leading ? "holding the Lease for Events" : "not holding the Lease for Events");
    for (const writer of [this.#recorder, this.#statusWriter]) {
      if (leading && !this.#isStopped) writer.start();
      else void writer.stop();
    }
  }

  /** Only missing permissions get a warning. The watches already report an unreachable API server. */
  #handleFailure(key: "lease" | "event", error: unknown, retryInMs: number): void {
    this.#options.log.debug("cannot write Events", { error, retryInMs });
    if (!isForbidden(error)) return;
    this.#warnings.raise({
      key,
      message: "not permitted to write Events; the mesh is not affected",
      context: { error, grant: REQUIRED_PERMISSIONS },
    });
  }
}

/**
 * The agents that compete for the Lease: the first three members of the mesh, by name, that run Kilomesh.
 * Live non-members fill any remaining places, so that problems are reported even if every node is excluded.
 */
export function leaseCandidates(
  nodes: Iterable<NodeObject>,
  members: readonly string[],
  hostname: string,
): string[] {
  const memberNames = new Set(members);
  const agents = [...nodes].filter(runsKilomesh);
  const localLastSeen = lastSeenOf(agents.find(({ metadata }) => metadata.name === hostname));
  const firstByName = (isIncluded: (node: NodeObject) => boolean) =>
    agents
      .filter(isIncluded)
      .map(({ metadata }) => metadata.name)
      .sort()
      .slice(0, MAX_CANDIDATES);
  const candidates = new Set([
    ...firstByName(({ metadata }) => memberNames.has(metadata.name)),
    ...firstByName((node) => Math.abs(lastSeenOf(node) - localLastSeen) <= CANDIDATE_ALIVE_SECONDS),
  ]);
  return [...candidates].slice(0, MAX_CANDIDATES);
}
