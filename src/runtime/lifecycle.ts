/** Shutdown of a long-running process. */

import { once } from "node:events";
import type { Logger } from "../telemetry/index.ts";

/** Cleanup functions. They run in reverse order. */
export type Resources = (() => Promise<void> | void)[];

/**
 * Calls `run`, then releases the resources it registered, even if it failed. A failed release is logged and
 * does not prevent the others.
 */
export async function withResources<T>(log: Logger, run: (resources: Resources) => Promise<T>): Promise<T> {
  const resources: Resources = [];
  try {
    return await run(resources);
  } finally {
    for (const release of resources.reverse()) {
      try {
        await release();
      } catch (error) {
        log.warn("cannot release a resource during shutdown", { error });
      }
    }
  }
}

/** Resolves on the next SIGTERM or SIGINT. */
export function stopSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    process.once("SIGTERM", resolve);
    process.once("SIGINT", resolve);
  });
}

/** Stops waiting for work that takes no signal, such as a read that ends when its client is closed. */
export function unlessAborted<T>(work: Promise<T>, signal: AbortSignal): Promise<T> {
  const aborted = signal.aborted ? Promise.resolve() : once(signal, "abort");
  return Promise.race([work, aborted.then(() => Promise.reject(signal.reason))]);
}
