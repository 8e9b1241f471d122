/** Exponential backoff with full jitter, so that a thousand agents do not retry at the same moment. */

/** Tracks the consecutive failures of one operation. */
export interface RetryPolicy {
  /** Returns the delay before the next attempt, in milliseconds. @param at monotonic time */
  failed(error: unknown, at: number): number;
  succeeded(): void;
}

export interface BackoffOptions {
  /** Upper bound of the first delay. It doubles with each failure, up to `maxMs`. */
  readonly initialMs: number;
  readonly maxMs: number;
  /** Uniform in [0, 1). */
  readonly random: () => number;
}

/** @param failures consecutive failures, at least 1 */
export function backoffDelay(failures: number, { initialMs, maxMs, random }: BackoffOptions): number {
  return random() * Math.min(maxMs, initialMs * 2 ** (failures - 1));
}

export function exponentialBackoff(options: BackoffOptions): RetryPolicy {
  let failures = 0;
  return {
    failed: () => Math.round(backoffDelay(++failures, options)),
    succeeded() {
      failures = 0;
    },
  };
}
