/** Time and timers. Controllers receive a `Clock`, so that tests can run them without waiting. */

export interface Clock {
  /** Unix time in milliseconds. */
  now(): number;
  /** Monotonic time in milliseconds. Use it for durations: the wall clock can jump. */
  elapsed(): number;
  /** Calls back once after the delay. Returns a function that cancels the timer. */
  after(milliseconds: number, callback: () => void): () => void;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  elapsed: () => performance.now(),
  after(milliseconds, callback) {
    const timer = setTimeout(callback, milliseconds);
    return () => clearTimeout(timer);
  },
};

/** Rejects with the signal's reason if it aborts first. */
export function sleep(clock: Clock, milliseconds: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) {
      reject(signal.reason);
      return;
    }
    const onAbort = () => {
      cancel();
      reject(signal?.reason);
    };
    const cancel = clock.after(milliseconds, () => {
      signal?.removeEventListener("abort", onAbort);
      resolve();
    });
    signal?.addEventListener("abort", onAbort, { once: true });
  });
}

export interface TimeoutOptions {
  readonly clock: Clock;
  readonly milliseconds: number;
  /** The abort reason on timeout. @default an error that states the timeout */
  readonly reason?: Error | undefined;
  readonly signal?: AbortSignal | undefined;
}

/**
 * Runs `action` with a signal that aborts on timeout, or when the caller's signal does. `AbortSignal.any` is
 * not used: it leaks an entry on a long-lived signal with every call, and its timeout can be garbage
 * collected before it fires.
 */
export async function withTimeout<T>(
  { clock, milliseconds, reason = timeoutError(milliseconds), signal }: TimeoutOptions,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const limit = new AbortController();
  const end = () => limit.abort(signal?.reason);
  if (signal?.aborted) end();
  signal?.addEventListener("abort", end, { once: true });
  const cancel = clock.after(milliseconds, () => limit.abort(reason));
  try {
    return await action(limit.signal);
  } finally {
    cancel();
    signal?.removeEventListener("abort", end);
  }
}

function timeoutError(milliseconds: number): Error {
  return new Error(`no answer within ${milliseconds / 1_000} s`);
}

/** Calls back periodically, starting after one interval. Returns a function that stops it. */
export function every(clock: Clock, milliseconds: number, callback: () => void): () => void {
  const tick = () => {
    cancel = clock.after(milliseconds, tick);
    callback();
  };
  let cancel = clock.after(milliseconds, tick);
  return () => cancel();
}
