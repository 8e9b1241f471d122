/** Writes the conditions of Peers, when they change and at no other time. */

import {
  isConflict,
  isForbidden,
  isNotFound,
  type KubeClient,
  PEERS,
  type RawObject,
  Retries,
  StatusError,
} from "../kube/index.ts";
import { type Clock, sleep, withTimeout } from "../runtime/index.ts";
import { ACCEPTED, saysAlready, type WantedStatus, type WatchedPeer } from "./peer-verdict.ts";

/** A verdict of a moment (a Peer is being changed, an agent has just started) is not worth a write. */
const SETTLE_MS = 5_000;

/** Least pause between two writes of one Peer: each goes to every agent. */
const AGAIN_MS = 60_000;

/** How often is looked what is due, and writes at a look: a thousand Peers that were there before the status are done in three minutes. */
const LOOK_MS = 1_000;
const WRITES_A_LOOK = 5;

/** Where the definition of Peers has no status, or nobody may write it, somebody has to change that; it is tried again so rarely. */
const MISSING_MS = 60 * 60_000;

/** A write that takes longer is given up. */
const WRITE_TIMEOUT_MS = 10_000;

export interface PeerStatusOptions {
  readonly client: Pick<KubeClient, "patchStatus">;
  readonly clock: Clock;
  /** Asked before each write. */
  readonly mayWrite: () => boolean;
  readonly onWritten: () => void;
  /** Statuses cannot be written here, and the mesh does without; undefined: the definition has none. */
  readonly onMissing: (error: unknown) => void;
  readonly onFailure: (error: unknown, retryInMs: number) => void;
}

export class PeerStatusWriter {
  readonly #options: PeerStatusOptions;
  readonly #retries = new Retries(Math.random);
  /** By name of the Peer, and wanted since when. */
  #wanted: ReadonlyMap<string, { readonly status: WantedStatus; readonly since: number }> = new Map();
  #peers: ReadonlyMap<string, WatchedPeer> = new Map();
  /** Until when a Peer is left alone, by name. */
  readonly #resting = new Map<string, number>();
  #closedUntil = Number.NEGATIVE_INFINITY;
  #run: { abort: AbortController; done: Promise<void> } | undefined;

  constructor(options: PeerStatusOptions) {
    this.#options = options;
  }

  /**
   * These are to be written now and no others.
   * @param peers as they are watched: what another agent has written meanwhile is not written again
   */
  want(statuses: readonly WantedStatus[], peers: ReadonlyMap<string, WatchedPeer>): void {
    this.#peers = peers;
    const now = this.#options.clock.elapsed();
    const before = this.#wanted;
    this.#wanted = new Map(
      statuses.map((status) => [status.name, { status, since: before.get(status.name)?.since ?? now }]),
    );
    for (const [name, until] of this.#resting) if (until <= now) this.#resting.delete(name);
  }

  /** Milliseconds until there is something to write, 0 for now; undefined: nothing. */
  get opensInMs(): number | undefined {
    const now = this.#options.clock.elapsed();
    let first: number | undefined;
    for (const [name, { status, since }] of this.#wanted) {
      if (saysAlready(this.#peers.get(name)?.told, status.verdict)) continue;
      const due = Math.max(since + SETTLE_MS, this.#resting.get(name) ?? 0, this.#closedUntil);
      first = Math.min(first ?? due, due);
    }
    return first === undefined ? undefined : Math.max(0, first - now);
  }

  start(): void {
    if (this.#run?.abort.signal.aborted === false) return;
    const before = this.#run?.done ?? Promise.resolve();
    const abort = new AbortController();
    this.#run = { abort, done: before.then(() => this.#loop(abort.signal)) };
  }

  async stop(): Promise<void> {
    this.#run?.abort.abort();
    await this.#run?.done;
  }

  async #loop(signal: AbortSignal): Promise<void> {
    const { clock, onFailure } = this.#options;
    while (!signal.aborted) {
      let rest = LOOK_MS;
      try {
        await this.#writeDue(signal);
        this.#retries.succeeded();
      } catch (error) {
        if (signal.aborted) return;
        rest += this.#retries.failed(error, clock.elapsed());
        onFailure(error, rest);
      }
      await sleep(clock, rest, signal).catch(() => {});
    }
  }

  async #writeDue(signal: AbortSignal): Promise<void> {
    const { clock, mayWrite } = this.#options;
    let writes = 0;
    for (const [name, { status, since }] of this.#wanted) {
      const now = clock.elapsed();
      if (now < this.#closedUntil || writes === WRITES_A_LOOK || signal.aborted || !mayWrite()) return;
      if (now < Math.max(since + SETTLE_MS, this.#resting.get(name) ?? 0)) continue;
      if (saysAlready(this.#peers.get(name)?.told, status.verdict)) continue;
      writes += 1;
      await this.#write(status, signal);
    }
  }

  async #write(status: WantedStatus, signal: AbortSignal): Promise<void> {
    const { client, clock, onWritten } = this.#options;
    const { name, uid, verdict, since } = status;
    const lastTransitionTime = since || new Date(clock.now()).toISOString().replace(/\.\d+Z$/, "Z");
    const condition = { type: ACCEPTED, ...verdict, lastTransitionTime };
    // The uid keeps it off a Peer that was made anew under the name.
    const body = { metadata: { uid }, status: { conditions: [condition] } };
    this.#resting.set(name, clock.elapsed() + AGAIN_MS);
    try {
      const stored: RawObject = await withTimeout(
        { clock, milliseconds: WRITE_TIMEOUT_MS, signal },
        (limited) => client.patchStatus(PEERS, name, body, { kind: "merge", signal: limited }),
      );
      if (stored.status === undefined) this.#isMissing(undefined);
      else onWritten();
    } catch (error) {
      if (isForbidden(error)) this.#isMissing(error);
      else if (isWithoutStatus(error)) this.#isMissing(undefined);
      // Servers before 1.30 refuse every write to an object that breaks a rule of its definition, also one that is older than the rule.
      else if (error instanceof StatusError && error.status === 422) {
        this.#resting.set(name, clock.elapsed() + MISSING_MS);
      } else if (!isNotFound(error) && !isConflict(error)) throw error;
    }
  }

  #isMissing(error: unknown): void {
    this.#closedUntil = this.#options.clock.elapsed() + MISSING_MS;
    this.#options.onMissing(error);
  }
}

/** A Peer that is gone is said to be missing by its name; a sub-resource that nobody serves is not. */
function isWithoutStatus(error: unknown): boolean {
  return isNotFound(error) && /could not find the requested resource/.test(String(error));
}
