import { type CheckIn, isTimestamp, PAUSED, STALE_AFTER_SECONDS } from "./liveness.ts";

const STALE_AFTER_MS = STALE_AFTER_SECONDS * 1000;

/**
 * Check-ins of one node arrive 30 s apart, plus some latency. If none arrives from any node for this long,
 * the API server, the connection to it or all agents are down.
 */
const OUTAGE_MS = 35_000;

/**
 * Liveness of a cluster's nodes for an observer that does not check in itself, such as the ClusterMesh
 * controller. Check-ins are dated by their receipt, so a node's clock may be wrong. No node becomes stale
 * during an outage, and those that were alive get 60 s after it to check in again. While most nodes have paused
 * their check-ins, silence is no outage.
 *
 * `elapsed` and the private time fields are monotonic milliseconds.
 */
export class ClusterLivenessTracker {
  readonly #checkIns = new Map<string, { readonly lastSeen: number; readonly at: number }>();
  /** The nodes whose last write was a pause, even if it has ended. */
  readonly #paused = new Set<string>();
  #latestCheckInAt = Number.NEGATIVE_INFINITY;
  /**
   * Differs from `#latestCheckInAt` in the initial list, whose old timestamps are not evidence of an outage.
   */
  #latestEventAt = Number.NEGATIVE_INFINITY;
  #stale: ReadonlySet<string> = new Set();
  /** When `#stale` must be computed again. */
  #validUntil = 0;
  #wasOutage = false;

  /**
   * Records a Node event, whether or not it holds a new check-in.
   * @param now Unix milliseconds. A node's first check-in is dated by comparing its timestamp with this.
   */
  record({ name, lastSeen }: CheckIn, elapsed: number, now: number): void {
    const previous = this.#checkIns.get(name);
    if (lastSeen === 0 || lastSeen === previous?.lastSeen) return;
    const at = elapsed - (previous === undefined ? Math.max(0, now - lastSeen * 1000) : 0);
    const silentSince = previous === undefined ? this.#latestEventAt : this.#latestCheckInAt;
    if (at - silentSince > OUTAGE_MS && !this.#isMostlyPaused) this.#endOutage(elapsed);
    if (isTimestamp(lastSeen)) this.#paused.delete(name);
    else this.#paused.add(name);
    this.#latestEventAt = elapsed;
    this.#checkIns.set(name, { lastSeen, at });
    this.#latestCheckInAt = Math.max(this.#latestCheckInAt, at);
    const mayChangeResult = this.#wasOutage || this.#stale.has(name);
    this.#validUntil = mayChangeResult ? 0 : Math.min(this.#validUntil, at + STALE_AFTER_MS);
  }

  forget(name: string): void {
    this.#paused.delete(name);
    this.#checkIns.delete(name);
    this.#validUntil = 0;
  }

  /**
   * The names of the stale nodes. Returns the same Set until they change, so callers can compare by identity.
   * It is cheap to poll: the nodes are scanned only when the result may have changed.
   */
  staleNodes(elapsed: number): ReadonlySet<string> {
    const isOutage = elapsed - this.#latestCheckInAt > OUTAGE_MS && !this.#isMostlyPaused;
    if (isOutage === this.#wasOutage && elapsed < this.#validUntil) return this.#stale;
    const referenceTime = isOutage ? this.#latestCheckInAt : elapsed;
    const names: string[] = [];
    let oldestAlive = Number.POSITIVE_INFINITY;
    this.#checkIns.forEach(({ at, lastSeen }, name) => {
      if (lastSeen === PAUSED) return;
      if (referenceTime - at >= STALE_AFTER_MS) names.push(name);
      else oldestAlive = Math.min(oldestAlive, at);
    });
    this.#validUntil = isOutage ? Number.POSITIVE_INFINITY : oldestAlive + STALE_AFTER_MS;
    this.#wasOutage = isOutage;
    const isSame = names.length === this.#stale.size && names.every((name) => this.#stale.has(name));
    if (!isSame) this.#stale = new Set(names);
    return this.#stale;
  }

  get #isMostlyPaused(): boolean {
    return this.#paused.size * 2 > this.#checkIns.size;
  }

  #endOutage(elapsed: number): void {
    const stale = this.staleNodes(elapsed);
    for (const [name, { lastSeen }] of this.#checkIns) {
      if (!stale.has(name)) this.#checkIns.set(name, { lastSeen, at: elapsed });
    }
  }
}
