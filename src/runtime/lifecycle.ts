/** Shutdown of a long-running process. */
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
