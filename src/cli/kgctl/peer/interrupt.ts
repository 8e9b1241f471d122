/** Lets a command that creates a Peer undo its changes when it is interrupted. */
import { once } from "node:events";
import { InputError } from "../../framework/errors.ts";

export const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The first signal aborts `action`. The same signal again ends the process. */
export async function withInterrupt<T>(
  name: string,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const abort = () => controller.abort(new InputError(`cannot add Peer ${name}: interrupted`));
  for (const signal of STOP_SIGNALS) process.once(signal, abort);
  try {
    return await action(controller.signal);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, abort);
  }
}

/** For reads that take no signal. Closing the client ends them. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = signal.aborted ? Promise.resolve() : once(signal, "abort");
  return Promise.race([work, aborted.then(() => Promise.reject(signal.reason))]);
}
