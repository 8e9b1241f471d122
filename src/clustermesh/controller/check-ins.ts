/** Who of a cluster's nodes is alive: Kilo's agents check in every 30 s, by an annotation (kilo.md §2.4). */

import { FRESH_SECONDS } from "../../mesh/index.ts";
import type { Clock } from "../../runtime/index.ts";

const FRESH_MS = FRESH_SECONDS * 1000;

/**
 * Silence of all nodes after which it is not theirs: the API server, the way to it or all agents are away. Two check-ins of one node are 30 s
 * apart, and on their way for some hundred milliseconds.
 */
const SILENCE_MS = 35_000;

/**
 * Remembers check-ins, apart from the nodes' objects: thousands of them change nothing, and must cause no planning.
 *
 * They are timed by when they were heard, so a node whose clock is wrong is judged like the others. While nobody is heard, time stands still: who was
 * alive stays alive, and after that silence has `FRESH_SECONDS` to say so again.
 */
export class CheckIns {
  readonly #clock: Clock;
  readonly #seen = new Map<string, { readonly lastSeen: number; readonly at: number }>();
  /** When anybody was heard last, by `elapsed`. */
  #heardAt = Number.NEGATIVE_INFINITY;
  /** When anything came last that was new, by `elapsed`: an old word in the first list is no silence that we have heard. */
  #listenedAt = Number.NEGATIVE_INFINITY;
  #stale: ReadonlySet<string> = new Set();
  /** By `elapsed`: until then the last answer stands. 0 when somebody may have come back. */
  #standsUntil = 0;
  #wasSilent = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * A node's object came, with or without a new check-in.
   * @param lastSeen Unix seconds by the node's clock, 0 for none: it counts for a node of which nothing was heard before
   */
  heard(name: string, lastSeen: number): void {
    const known = this.#seen.get(name);
    if (lastSeen === 0 || lastSeen === known?.lastSeen) return;
    const now = this.#clock.elapsed();
    const age = known === undefined ? Math.max(0, this.#clock.now() - lastSeen * 1000) : 0;
    const last = known === undefined ? this.#listenedAt : this.#heardAt;
    if (now - age - last > SILENCE_MS) this.#endSilence(now);
    this.#listenedAt = now;
    this.#seen.set(name, { lastSeen, at: now - age });
    this.#heardAt = Math.max(this.#heardAt, now - age);
    const isOther = this.#wasSilent || this.#stale.has(name);
    this.#standsUntil = isOther ? 0 : Math.min(this.#standsUntil, now - age + FRESH_MS);
  }

  forget(name: string): void {
    this.#seen.delete(name);
    this.#standsUntil = 0;
  }

  /**
   * Names of nodes that have not checked in for `FRESH_SECONDS`. The same set as long as it holds the same names. Asked for each cluster every second, and for each
   * plan, so all nodes are looked at only when one of them may be another's case than before.
   */
  stale(): ReadonlySet<string> {
    const now = this.#clock.elapsed();
    const isSilent = now - this.#heardAt > SILENCE_MS;
    if (isSilent === this.#wasSilent && now < this.#standsUntil) return this.#stale;
    const at = isSilent ? this.#heardAt : now;
    const names: string[] = [];
    let oldest = Number.POSITIVE_INFINITY;
    this.#seen.forEach((seen, name) => {
      if (at - seen.at >= FRESH_MS) names.push(name);
      else oldest = Math.min(oldest, seen.at);
    });
    // While nobody is heard time stands still, and nobody goes silent.
    this.#standsUntil = isSilent ? Number.POSITIVE_INFINITY : oldest + FRESH_MS;
    this.#wasSilent = isSilent;
    const isSame = names.length === this.#stale.size && names.every((name) => this.#stale.has(name));
    if (!isSame) this.#stale = new Set(names);
    return this.#stale;
  }

  #endSilence(now: number): void {
    const dead = this.stale();
    for (const [name, { lastSeen }] of this.#seen) {
      if (!dead.has(name)) this.#seen.set(name, { lastSeen, at: now });
    }
  }
}
