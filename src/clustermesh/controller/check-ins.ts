import { ClusterLivenessTracker } from "../../health/index.ts";
import type { Clock } from "../../runtime/index.ts";

/** Binds a `ClusterLivenessTracker` to a clock. */
export class CheckIns {
  readonly #clock: Clock;
  readonly #tracker = new ClusterLivenessTracker();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  heard(name: string, lastSeen: number): void {
    this.#tracker.record({ name, lastSeen }, this.#clock.elapsed(), this.#clock.now());
  }

  forget(name: string): void {
    this.#tracker.forget(name);
  }

  stale(): ReadonlySet<string> {
    return this.#tracker.staleNodes(this.#clock.elapsed());
  }
}
