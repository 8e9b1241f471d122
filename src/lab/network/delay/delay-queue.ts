/** Schedules the release of delayed packets. All times are in milliseconds, on the caller's clock. */

export interface DelayOptions {
  readonly delay: number;
  /** The maximum random deviation from `delay`. Only jitter can reorder packets. @default 0 */
  readonly jitter?: number | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

interface DelayedPacket {
  readonly id: number;
  readonly due: number;
}

export class DelayQueue {
  readonly #delay: number;
  readonly #jitter: number;
  readonly #random: () => number;
  /** Sorted by descending due time, so that the next packet can be popped. */
  readonly #packets: DelayedPacket[] = [];

  constructor(options: DelayOptions) {
    this.#delay = options.delay;
    this.#jitter = options.jitter ?? 0;
    this.#random = options.random ?? Math.random;
  }

  add(id: number, now: number): void {
    const deviation = this.#jitter * (2 * this.#random() - 1);
    const due = now + Math.max(0, this.#delay + deviation);
    // Binary search. Packets with the same due time leave in arrival order.
    let low = 0;
    let high = this.#packets.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#packets[middle]?.due ?? 0) <= due) high = middle;
      else low = middle + 1;
    }
    this.#packets.splice(low, 0, { id, due });
  }

  /** When the next packet is due, or undefined if the queue is empty. */
  get next(): number | undefined {
    return this.#packets.at(-1)?.due;
  }

  /** Removes the packets that are due, and returns their IDs in release order. */
  due(now: number): number[] {
    const ids: number[] = [];
    for (;;) {
      const next = this.#packets.at(-1);
      if (next === undefined || next.due > now) return ids;
      this.#packets.pop();
      ids.push(next.id);
    }
  }
}
