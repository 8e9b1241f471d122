/** Repeats a message to many nodes until each has answered, with backoff and at a bounded rate. */

/** 5,000 nodes take under a second. */
const BATCH = 64;
const BATCH_MS = 10;

/** The first repeats are quick, because traffic is lost until a claim arrives. */
const DELAYS_MS = [100, 100, 200, 400, 800, 1_600];

/** After those, each node waits this long, and all of them together get at most ten messages a second. */
const SLOW_MS = 3_000;
const SLOW_MS_PER_NODE = 100;

export class Repeater {
  wakeAt = Number.POSITIVE_INFINITY;
  /** In the order of sending. */
  readonly #pending = new Map<string, { dueAt: number; attempts: number }>();
  #nextBatchAt = Number.NEGATIVE_INFINITY;

  get size(): number {
    return this.#pending.size;
  }

  /** Does nothing if the node is already waiting. */
  add(node: string, now: number): void {
    if (this.#pending.has(node)) return;
    this.#pending.set(node, { dueAt: now, attempts: 0 });
    this.wakeAt = Math.min(this.wakeAt, Math.max(now, this.#nextBatchAt));
  }

  delete(node: string): void {
    this.#pending.delete(node);
    if (this.#pending.size === 0) this.wakeAt = Number.POSITIVE_INFINITY;
  }

  clear(): void {
    this.#pending.clear();
    this.wakeAt = Number.POSITIVE_INFINITY;
  }

  /** @param send receives the number of earlier attempts, and may delete the node */
  poll(now: number, send: (node: string, attempts: number) => void): void {
    if (now < this.wakeAt) return;
    const due = [...this.#pending].filter(([, { dueAt }]) => dueAt <= now);
    // Repeats must not delay a first attempt.
    due.sort(([, a], [, b]) => a.attempts - b.attempts);
    const slowMs = Math.max(SLOW_MS, this.#pending.size * SLOW_MS_PER_NODE);
    for (const [node, entry] of due.slice(0, BATCH)) {
      entry.dueAt = now + (DELAYS_MS[entry.attempts] ?? slowMs);
      send(node, entry.attempts++);
    }
    this.#nextBatchAt = now + BATCH_MS;
    let next = Number.POSITIVE_INFINITY;
    for (const { dueAt } of this.#pending.values()) next = Math.min(next, dueAt);
    this.wakeAt = Math.max(next, this.#nextBatchAt);
  }
}
