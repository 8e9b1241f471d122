import { setImmediate } from "node:timers/promises";
import type { Clock } from "./clock.ts";

const SLICE_MS = 10;

/** A request on a new connection needs a turn of the event loop each to be accepted, read and answered. */
const TURNS_BETWEEN_SLICES = 3;

/** Divides one long piece of work into slices, between which the event loop serves timers and sockets. */
export class Slices {
  readonly #clock: Clock;
  #startedAt: number;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#startedAt = clock.elapsed();
  }

  /** Ends the current slice if its time is up. */
  async pause(): Promise<void> {
    if (this.#clock.elapsed() - this.#startedAt < SLICE_MS) return;
    for (let turn = 0; turn < TURNS_BETWEEN_SLICES; turn++) await setImmediate();
    this.#startedAt = this.#clock.elapsed();
  }

  /**
   * Runs a generator to its end, and pauses where it yields.
   * @param beforeStep may delay the next step, or throw to abandon the work
   */
  async run<Result>(steps: Iterator<void, Result>, beforeStep?: () => Promise<void> | void): Promise<Result> {
    for (;;) {
      await this.pause();
      await beforeStep?.();
      const step = steps.next();
      if (step.done) return step.value;
    }
  }
}
