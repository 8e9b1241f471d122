/** Keeps a cluster's status up to date, from the watched Nodes and Peers and from polls of the agents. */

import { type AgentPods, Agents, watchAgentPods } from "../../inspection/agents/index.ts";
import { type MeshSelection, type MeshSnapshot, watchMesh } from "../../inspection/index.ts";
import { isNotFound, type KubeClient } from "../../kube/index.ts";
import { quoted } from "../../mesh/index.ts";
import { systemClock as clock, errorMessage, InputError, sleep } from "../../runtime/index.ts";
import {
  type AgentReply,
  type ClusterStatus,
  ClusterStatusBuilder,
  type Tunnel,
} from "../../status/cluster/index.ts";
import type { ProbeReport } from "../../status/index.ts";
import type { Reading } from "../api/index.ts";
import { PollSchedule } from "./poll-schedule.ts";

/** As in `kgctl status`. A late answer is marked as stale long before this. */
const POLL_TIMEOUT_MS = 10_000;

/** Answers are published in batches, at most this often. */
const BATCH_MS = 500;

/** After building a status, wait this many times as long as it took. A new topology waits less. */
const PAUSE_FACTOR = 10;

/** How long a query for tunnels waits for a new answer. */
const QUERY_WAIT_MS = 1_000;

/** The number of nodes whose tunnel details are kept for queries, and of gateways that one query asks. */
const MAX_QUERIED = 8;

export class LiveMesh {
  snapshot: MeshSnapshot | undefined;
  /** Counts the changes of Nodes and Peers that `snapshot` includes. */
  changes = 0;
  /** Counts the outages of the API server that have ended. */
  outages = 0;
  reading: Reading<ClusterStatus> = {};
  readonly #client: KubeClient;
  readonly #selection: MeshSelection;
  readonly #signal: AbortSignal;
  readonly #publish: (reading: Reading<ClusterStatus>) => void;
  readonly #schedule = new PollSchedule();
  /** The nodes of the latest queries, oldest first. */
  readonly #queried = new Set<string>();
  #builder: ClusterStatusBuilder | undefined;
  #planned: MeshSnapshot | undefined;
  #pods: AgentPods | undefined;
  #agents: Agents | undefined;
  #readNewPods: (() => AgentPods) | undefined;
  #podWatch: Promise<void> | undefined;
  #watchError: string | undefined;
  /** When the next build is due, and when the last one ended. Both are monotonic. */
  #dueAt = Number.POSITIVE_INFINITY;
  #builtAt = Number.NEGATIVE_INFINITY;
  #buildMs = 0;

  constructor(
    client: KubeClient,
    selection: MeshSelection,
    signal: AbortSignal,
    publish: (reading: Reading<ClusterStatus>) => void,
  ) {
    this.#client = client;
    this.#selection = selection;
    this.#signal = signal;
    this.#publish = publish;
  }

  /** Starts the watches. Abort the signal before calling the returned function, which ends them. */
  async watch(): Promise<() => Promise<void>> {
    const stop = await watchMesh(this.#client, this.#selection, {
      onSnapshot: (snapshot, changes) => {
        const isFirst = this.snapshot === undefined;
        this.snapshot = snapshot;
        this.changes = changes;
        this.#buildAfter(this.#buildMs);
        if (!isFirst) return;
        this.#build();
        this.#podWatch = watchAgentPods(
          this.#client,
          snapshot.daemonSet,
          this.#selection,
          this.#signal,
          (read) => {
            this.#readNewPods = read;
            this.#buildWithNextBatch();
          },
        );
      },
      onError: (error) => {
        this.#watchError = errorMessage(error);
        if (isNotFound(error) && this.snapshot === undefined)
          this.#set({ absent: "this cluster has no peers.kilo.squat.ai CRD, so no agent runs in it" });
        else this.#set({ ...this.reading, absent: undefined, error: this.#watchError });
      },
      onConnected: () => {
        if (this.#watchError !== undefined) this.outages += 1;
        this.#watchError = undefined;
        this.#buildAfter(this.#buildMs);
      },
    });
    return async () => void (await Promise.all([stop(), this.#podWatch]));
  }

  /** Polls and publishes what is due. Nothing happens without these calls, except for the watches. */
  tick(): void {
    // Agents are reached through the API server, so its outage says nothing about them.
    if (this.#watchError !== undefined) return;
    if (this.#agents !== undefined) {
      const { ask, overdue } = this.#schedule.advance(clock.elapsed());
      for (const node of ask) void this.#ask(node);
      for (const node of overdue) this.#builder?.markStale(node);
      if (overdue.length > 0) this.#buildAfter(PAUSE_FACTOR * this.#buildMs);
    }
    if (clock.elapsed() >= this.#dueAt) this.#build();
  }

  get hasPods(): boolean {
    return this.#pods !== undefined;
  }

  /** Has its own queue of requests, so that it does not delay the polls. */
  newAgents(timeoutMs: number): Agents {
    return new Agents(this.#client, this.#pods ?? new Map(), { timeoutMs, signal: this.#signal });
  }

  addProbe(node: string, reply: AgentReply<ProbeReport>): void {
    this.#builder?.addProbe(node, reply);
    this.#buildWithNextBatch();
  }

  /** @param of `node/NAME` or `peer/NAME` */
  async tunnels(of: string): Promise<readonly Tunnel[]> {
    const status = this.reading.value;
    if (status === undefined) throw new InputError("the Nodes and Peers have not been read yet");
    const [, kind, name] = /^(node|peer)\/(.+)$/.exec(of) ?? [];
    if (name === undefined) throw new InputError(`${quoted(of)} is neither node/NAME nor peer/NAME`);
    const found = (kind === "node" ? status.nodes : status.peers).find((each) => each.name === name);
    if (found === undefined)
      throw new InputError(`no ${kind === "node" ? "Node" : "Peer"} is named ${quoted(name)}`);
    const leader = "role" in found ? found.leader : undefined;
    const owner = { kind: kind === "node" ? "Node" : "Peer", name: leader ?? name } as const;
    const list = () => this.#builder?.tunnelsOf(owner, clock.now()) ?? [];
    const nodes = [...new Set(list().map(({ ends }) => ends[0].name))];
    if (nodes.length <= MAX_QUERIED) {
      const answered = new AbortController();
      const timeout = sleep(clock, QUERY_WAIT_MS, answered.signal).catch(() => {});
      await Promise.race([Promise.all(nodes.map((node) => this.#askForQuery(node))), timeout]);
      answered.abort();
    }
    return list();
  }

  async #askForQuery(node: string): Promise<void> {
    const hasDetails = this.#queried.delete(node) || this.reading.value?.tunnels !== undefined;
    this.#queried.add(node);
    for (const oldest of [...this.#queried].slice(0, -MAX_QUERIED)) this.#queried.delete(oldest);
    const now = clock.elapsed();
    // Every answer makes the page query again, so this must not always ask.
    if (this.#agents === undefined || (hasDetails && !this.#schedule.isDue(node, now))) return;
    if (this.#schedule.start(node, now)) await this.#ask(node);
  }

  async #ask(node: string): Promise<void> {
    // It rejects only when the signal aborts.
    const reply = await this.#agents?.status(node).catch(() => undefined);
    if (reply === undefined) return;
    if (this.#schedule.finish(node, reply, clock.elapsed()))
      this.#builder?.add(node, reply, this.#queried.has(node));
    else this.#builder?.markStale(node);
    this.#buildWithNextBatch();
  }

  #buildWithNextBatch(): void {
    this.#buildAfter(Math.max(BATCH_MS, PAUSE_FACTOR * this.#buildMs));
  }

  #buildAfter(pauseMs: number): void {
    this.#dueAt = Math.min(this.#dueAt, this.#builtAt + pauseMs);
  }

  #build(): void {
    this.#dueAt = Number.POSITIVE_INFINITY;
    try {
      if (this.snapshot !== undefined) this.#buildFrom(this.snapshot);
    } catch (error) {
      this.#builtAt = clock.elapsed();
      this.#set({ ...this.reading, error: `cannot build the status: ${errorMessage(error)}` });
    }
  }

  #buildFrom(snapshot: MeshSnapshot): void {
    const isNewTopology = snapshot !== this.#planned;
    if (isNewTopology || this.#builder === undefined)
      this.#builder = new ClusterStatusBuilder(snapshot.input, {}, this.#builder);
    this.#planned = snapshot;
    const startedAt = clock.elapsed();
    if (this.#readNewPods !== undefined) {
      this.#pods = this.#readNewPods();
      this.#readNewPods = undefined;
      this.#agents = this.newAgents(POLL_TIMEOUT_MS);
    }
    // These replies need no request, so they do not wait for their turn.
    for (const node of this.#builder.nodesToAsk) {
      const reply = this.#agents?.withoutRequest(node);
      if (reply !== undefined) this.#builder.add(node, reply);
    }
    const readAt = clock.now();
    const value = this.#builder.build(readAt);
    if (isNewTopology) this.#schedule.setNodes(value.nodes, clock.elapsed());
    this.#set({ value, readAt, error: this.#watchError });
    this.#builtAt = clock.elapsed();
    this.#buildMs = this.#builtAt - startedAt;
  }

  #set(reading: Reading<ClusterStatus>): void {
    const { value, error, absent } = this.reading;
    if (reading.value === value && reading.error === error && reading.absent === absent) return;
    this.reading = reading;
    this.#publish(reading);
  }
}
