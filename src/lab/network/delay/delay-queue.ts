/** Which packets are held until when. Pure: times come in. */

export interface HoldingOptions {
  /** Milliseconds for which each packet is held. */
  readonly delay: number;
  /** Milliseconds by which it may be less or more, each packet by chance. Packets overtake each other by that, and by nothing else. @default 0 */
  readonly jitter?: number | undefined;
  /** Uniform in [0, 1). @default Math.random */
  readonly random?: (() => number) | undefined;
}

interface Held {
  readonly id: number;
  /** Milliseconds of the caller's clock. */
  readonly due: number;
}

export class Holding {
  readonly #delay: number;
  readonly #jitter: number;
  readonly #random: () => number;
  /** The next one last: what is due first is taken off the end. */
  readonly #held: Held[] = [];

  constructor(options: HoldingOptions) {
    this.#delay = options.delay;
    this.#jitter = options.jitter ?? 0;
    this.#random = options.random ?? Math.random;
  }

  /** Holds a packet that has come just now. */
  take(id: number, now: number): void {
    const off = this.#jitter * (2 * this.#random() - 1);
    const due = now + Math.max(0, this.#delay + off);
    // Behind all that are due no later: those due at the same time go in the order in which they came.
    let low = 0;
    let high = this.#held.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#held[middle]?.due ?? 0) <= due) high = middle;
      else low = middle + 1;
    }
    this.#held.splice(low, 0, { id, due });
  }

  /** When the next packet is due; undefined while none is held. */
  get next(): number | undefined {
    return this.#held.at(-1)?.due;
  }

  /** Takes out what is due, in its order. */
  due(now: number): number[] {
    const ids: number[] = [];
    for (;;) {
      const next = this.#held.at(-1);
      if (next === undefined || next.due > now) return ids;
      this.#held.pop();
      ids.push(next.id);
    }
  }
}
