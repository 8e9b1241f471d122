/** Repeats one read of the dashboard, and keeps its last value when a read fails. */

import { systemClock as clock, errorMessage } from "../../runtime/index.ts";
import type { Reading } from "../api/index.ts";

export class PeriodicReader<T> {
  readonly #publish: (reading: Reading<T>) => void;
  #reading: Reading<T> = {};
  #isRunning = false;
  #endedAt = Number.NEGATIVE_INFINITY;
  #durationMs = 0;

  constructor(publish: (reading: Reading<T>) => void) {
    this.#publish = publish;
  }

  get hasFailed(): boolean {
    return this.#reading.error !== undefined;
  }

  /** For a long read, whose predecessor's failure is known to be over. */
  clearError(): void {
    if (!this.hasFailed) return;
    this.#reading = { ...this.#reading, error: undefined };
    this.#publish(this.#reading);
  }

  /** Reads unless a read is running, or ended less than `minMs`, or `factor` times its duration, ago. */
  async readIfDue(pause: { minMs: number; factor: number }, read: () => Promise<Reading<T>>): Promise<void> {
    const startedAt = clock.elapsed();
    const pauseMs = Math.max(pause.minMs, pause.factor * this.#durationMs);
    if (this.#isRunning || startedAt < this.#endedAt + pauseMs) return;
    this.#isRunning = true;
    try {
      const reading = await read();
      this.#reading = reading.value === undefined ? reading : { ...reading, readAt: clock.now() };
      this.#durationMs = clock.elapsed() - startedAt;
    } catch (error) {
      // The duration of a timeout must not postpone the retry.
      this.#durationMs = 0;
      this.#reading = { ...this.#reading, absent: undefined, error: errorMessage(error) };
    }
    this.#isRunning = false;
    this.#endedAt = clock.elapsed();
    this.#publish(this.#reading);
  }
}
