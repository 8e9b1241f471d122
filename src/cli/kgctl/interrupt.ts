/** Lets a command that creates objects undo its changes when it is interrupted. */
import { InputError } from "../../runtime/index.ts";

export const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

/** The first signal aborts `action`. The same signal again ends the process. `what` completes "cannot …". */
export async function withInterrupt<T>(
  what: string,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const abort = () => controller.abort(new InputError(`cannot ${what}: interrupted`));
  for (const signal of STOP_SIGNALS) process.once(signal, abort);
  try {
    return await action(controller.signal);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, abort);
  }
}
