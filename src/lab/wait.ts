/** Timeouts and polling. */
import { setTimeout as sleep } from "node:timers/promises";

/** Multiplies the lab's timeouts on a slow machine. An emulated one needs about 5. */
const TIMEOUT_FACTOR = Math.max(1, Number(process.env.KILOMESH_LAB_PATIENCE) || 1);

/** Scales a timeout by KILOMESH_LAB_PATIENCE. */
export function scaledTimeout(milliseconds: number): number {
  return milliseconds * TIMEOUT_FACTOR;
}

export interface PollOptions {
  /** Before scaling by KILOMESH_LAB_PATIENCE. */
  readonly timeoutMs: number;
  readonly intervalMs: number;
  /** The process that should make the condition true. Polling stops when it exits. */
  readonly process?: { readonly running: boolean } | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Polls until the condition holds. Returns false on timeout, or if the process exits first. */
export async function pollUntil(
  condition: () => boolean | Promise<boolean>,
  options: PollOptions,
): Promise<boolean> {
  const deadline = Date.now() + scaledTimeout(options.timeoutMs);
  while (!(await condition())) {
    if (options.process?.running === false || Date.now() > deadline) return false;
    await sleep(options.intervalMs, undefined, { signal: options.signal });
  }
  return true;
}
