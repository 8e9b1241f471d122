/**
 * Reports the problems that the holder of the Lease cannot know, because they depend on one host's routes and
 * networks. The affected host writes these Events and Peer conditions itself, without an election.
 */
import type { EventRecorder, ObjectWarning } from "../../kube/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { eventReason, type MeshStatus, type ProblemGroup } from "../../status/index.ts";
import { hostStatusUpdates, onHost, reporterOf, type WatchedPeer } from "./peer-condition.ts";
import type { PeerStatusWriter } from "./peer-status.ts";

/** Limits the agents that write their own Event, because one wrong `--subnet` can overlap every host's network. */
const MAX_EVENT_WRITERS = 200;

/**
 * Limits the Events of a host that cannot route many Peers, for example because it lacks IPv6. For further Peers,
 * it writes an Event only if it also set their `Accepted` condition.
 */
const MAX_REFUSED_PEERS = 5;

/**
 * The holder of the Lease writes after 5 s. A refused route is reported before that, so that a new Peer is not
 * accepted first. Other problems wait, because the holder may see them too. The hosts write in the order of their
 * names, so that most see another's write instead of repeating it.
 */
const CONDITION_DELAY = { refusedMs: 3_000, otherMs: 10_000, perHostMs: 20 };

/** A change of a condition causes no reconcile, so a host that reports a problem looks for one this often. */
const RECHECK_MS = 2_000;

export interface HostReportsOptions {
  readonly hostname: string;
  readonly peers: { items(): ReadonlyMap<string, WatchedPeer> };
  readonly clock: Clock;
  readonly recorder: EventRecorder;
  readonly statusWriter: PeerStatusWriter;
  readonly eventFor: (problem: ProblemGroup) => ObjectWarning | undefined;
}

/** Whether only the affected host ever writes the Event of this problem. */
export function isReportedByHost({ reason }: ProblemGroup): boolean {
  return reason === "local-network-overlap" || reason === "route-refused";
}

export class HostReports {
  readonly #options: HostReportsOptions;
  #cancelRecheck = () => {};

  constructor(options: HostReportsOptions) {
    this.#options = options;
  }

  /** Sets the current problems. Writes happen in the background. */
  update(mesh: Pick<MeshStatus, "problems" | "nodes">): void {
    const { hostname, peers, clock, recorder, statusWriter } = this.#options;
    const rank = mesh.nodes.filter((name) => name < hostname).length;
    const isRefusedPeer = ({ object, reason }: ProblemGroup) =>
      object.kind === "Peer" && reason === "route-refused";
    const excess = new Set(mesh.problems.filter(isRefusedPeer).slice(MAX_REFUSED_PEERS));
    const mayRepeat = (problem: ProblemGroup) => rank < MAX_EVENT_WRITERS && !excess.has(problem);
    const events = mesh.problems.flatMap((problem) => this.#eventFor(problem, mayRepeat(problem)) ?? []);
    recorder.setWarnings(events);
    if (recorder.dueInMs === undefined) void recorder.stop();
    else recorder.start();

    // The holder of the Lease clears the report of a host that is not in the mesh.
    const updates = mesh.nodes.includes(hostname)
      ? hostStatusUpdates(mesh.problems, peers.items(), hostname)
      : [];
    statusWriter.setUpdates(updates, ({ condition }) => {
      const { refusedMs, otherMs, perHostMs } = CONDITION_DELAY;
      return (condition.reason === eventReason("route-refused") ? refusedMs : otherMs) + rank * perHostMs;
    });
    if (updates.length === 0) void statusWriter.stop();
    else statusWriter.start();

    this.#cancelRecheck();
    if (updates.length + events.length > 0)
      this.#cancelRecheck = clock.after(RECHECK_MS, () => this.update(mesh));
  }

  async stop(): Promise<void> {
    this.#cancelRecheck();
    await Promise.all([this.#options.recorder.stop(), this.#options.statusWriter.stop()]);
  }

  /**
   * A condition that this host wrote always has its Event.
   * @param mayRepeat whether to write one that other hosts may write too
   */
  #eventFor(problem: ProblemGroup, mayRepeat: boolean): ObjectWarning | undefined {
    const { hostname, peers, eventFor } = this.#options;
    const { object, reason, message } = problem;
    const condition = object.kind === "Peer" ? peers.items().get(object.name)?.condition : undefined;
    const isInCondition = reporterOf(condition) === hostname && condition?.reason === eventReason(reason);
    const isOwn = isInCondition || (isReportedByHost(problem) && mayRepeat);
    const event = isOwn ? eventFor(problem) : undefined;
    if (event === undefined || object.kind !== "Peer") return event;
    return { ...event, message: onHost(hostname, message), observer: hostname };
  }
}
