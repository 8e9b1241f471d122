/**
 * Problems of Nodes and Peers as Events on these objects, for whoever runs `kubectl describe`, and what the mesh makes of each Peer as its condition. One agent
 * of the mesh writes them, the holder of a Lease. The mesh hangs on none of it: without permission, or without an API server, only they are missing
 * (decisions 11 and 18).
 */
import { randomBytes } from "node:crypto";
import {
  createElector,
  createEventKeeper,
  type Elector,
  type EventKeeper,
  isForbidden,
  type KubeClient,
} from "../kube/index.ts";
import {
  EVENTS_COMPONENT,
  EVENTS_LEASE,
  EVENTS_LEASE_NAMESPACE,
  type NodeObject,
  type Topology,
} from "../mesh/index.ts";
import { type Clock, systemClock } from "../runtime/index.ts";
import { createWarnOnce, type Logger, type WarnOnce } from "../telemetry/index.ts";
import { candidatesOf } from "./candidates.ts";
import type { AgentMetrics } from "./metrics.ts";
import { type NamedProblem, wantedEvents } from "./named-problems.ts";
import { PeerStatusWriter } from "./peer-status.ts";
import { type WatchedPeer, wantedStatuses } from "./peer-verdict.ts";

/** What somebody has to grant, where it is missing. */
const GRANT =
  "a Role in kube-system with apiGroups [coordination.k8s.io], resources [leases], verbs [get, create, patch], and one in default with " +
  'apiGroups [""], resources [events], verbs [list, create, patch]';

/** Where the definition of Peers is Kilo's, or an older one of ours. */
const NO_STATUS = "the CustomResourceDefinition peers.kilo.squat.ai has no status; apply ours";

/** What a pass found. */
export interface ProblemView {
  readonly problems: readonly NamedProblem[];
  readonly topology: Pick<Topology, "segments">;
  readonly nodes: ReadonlyMap<string, NodeObject>;
  readonly peers: ReadonlyMap<string, WatchedPeer>;
}

/** Where the problems of each pass go. */
export interface ProblemSink {
  /** Cheap, never throws and never waits. */
  offer(view: ProblemView): void;
  /** Gives the Lease back, so that somebody else writes on. */
  stop(): Promise<void>;
}

export interface ProblemEventsOptions {
  readonly client: Pick<KubeClient, "get" | "list" | "create" | "patch" | "patchStatus">;
  readonly hostname: string;
  readonly log: Logger;
  readonly metrics: Pick<AgentMetrics, "writes" | "writesEvents">;
  readonly clock?: Clock | undefined;
}

/** Makes the writer of one agent; nothing is asked before there is a problem to tell. */
export function createProblemEvents(options: ProblemEventsOptions): ProblemSink {
  return new ProblemEvents(options);
}

class ProblemEvents implements ProblemSink {
  readonly #options: ProblemEventsOptions;
  readonly #elector: Elector;
  readonly #keeper: EventKeeper;
  readonly #statuses: PeerStatusWriter;
  readonly #told: WarnOnce;
  #isCandidate = false;
  #cancelLook: () => void = () => {};
  #stopped = false;

  constructor(options: ProblemEventsOptions) {
    this.#options = options;
    const { client, hostname, metrics, clock } = options;
    this.#told = createWarnOnce(options.log);
    this.#elector = createElector({
      client,
      namespace: EVENTS_LEASE_NAMESPACE,
      name: EVENTS_LEASE,
      clock,
      identity: `${hostname}_${randomBytes(4).toString("hex")}`,
      onChange: (leading) => this.#leads(leading),
      onFailure: (error, retryInMs) => this.#failed("lease", error, retryInMs),
      onContact: (wrote) => {
        if (wrote) metrics.writes.add(1, { kind: "lease" });
        this.#told.clear("lease");
      },
    });
    this.#keeper = createEventKeeper({
      client,
      component: EVENTS_COMPONENT,
      host: hostname,
      clock,
      mayWrite: () => this.#elector.leading,
      onWritten: () => {
        metrics.writes.add(1, { kind: "event" });
        this.#told.clear("event");
      },
      onFailure: (error, retryInMs) => this.#failed("event", error, retryInMs),
    });
    this.#statuses = new PeerStatusWriter({
      client,
      clock: clock ?? systemClock,
      mayWrite: () => this.#elector.leading,
      onWritten: () => {
        metrics.writes.add(1, { kind: "status" });
        this.#told.clear("status");
        this.#compete();
      },
      onMissing: (error) => {
        this.#told.raise({
          key: "status",
          message: "cannot write the status of Peers; the mesh does without",
          context: { error, advice: error === undefined ? NO_STATUS : undefined },
        });
        this.#compete();
      },
      onFailure: (error, retryInMs) =>
        options.log.debug("cannot write the status of a Peer", { error, retryInMs }),
    });
  }

  offer(view: ProblemView): void {
    if (this.#stopped) return;
    const { hostname } = this.#options;
    const wanted = wantedEvents(view);
    const statuses = wantedStatuses(view);
    const isOver = wanted.length === 0 && statuses.length === 0 && this.#keeper.opensInMs === undefined;
    // Who competes is looked for among all nodes, so only where it matters.
    this.#isCandidate =
      !isOver && candidatesOf(view.nodes.values(), view.topology, hostname).includes(hostname);
    if (this.#isCandidate) this.#keeper.want(wanted);
    this.#statuses.want(statuses, view.peers);
    this.#compete();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#cancelLook();
    await Promise.all([this.#keeper.stop(), this.#statuses.stop()]);
    await this.#elector.stop();
    this.#leads(false);
  }

  /** In a mesh without problems, or with those of a moment only, nobody asks the API server for anything. */
  #compete(): void {
    this.#cancelLook();
    const opensInMs = this.#isCandidate && !this.#stopped ? this.#opensInMs : undefined;
    if (opensInMs === 0) this.#elector.start();
    else void this.#elector.stop();
    if (opensInMs !== undefined && opensInMs > 0)
      this.#cancelLook = (this.#options.clock ?? systemClock).after(opensInMs, () => this.#compete());
  }

  get #opensInMs(): number | undefined {
    const opens = [this.#keeper.opensInMs, this.#statuses.opensInMs].filter((each) => each !== undefined);
    return opens.length === 0 ? undefined : Math.min(...opens);
  }

  #leads(leading: boolean): void {
    const { metrics, log } = this.#options;
    metrics.writesEvents.set(leading ? 1 : 0);
    log.debug(leading ? "writes events" : "writes no events");
    for (const writer of [this.#keeper, this.#statuses]) {
      if (leading && !this.#stopped) writer.start();
      else void writer.stop();
    }
  }

  /** While the API server is away, that is told by those who watch it. */
  #failed(key: "lease" | "event", error: unknown, retryInMs: number): void {
    this.#options.log.debug("cannot tell problems as events", { error, retryInMs });
    if (!isForbidden(error)) return;
    this.#told.raise({
      key,
      message: "may not tell problems as events; the mesh does without",
      context: { error, grant: GRANT },
    });
  }
}
