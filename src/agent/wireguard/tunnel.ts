/**
 * `kg tunnel` supervises wireguard-go on hosts whose kernel has no WireGuard. It runs in a pod of its own, so
 * that sessions survive a restart of the agent. On other hosts it idles.
 */
import { createDeviceDriver, kernelHasWireguard, runUserspace } from "../../linux/index.ts";
import { every, sleep, stopSignal, systemClock, withResources } from "../../runtime/index.ts";
import { createLogger, type Logger, type LogLevel } from "../../telemetry/index.ts";
import { requireRoot } from "../host/preconditions.ts";

export interface TunnelOptions {
  /** The name of the WireGuard link. */
  readonly interface: string;
  readonly logLevel: LogLevel;
}

/** Short, because the host has no mesh between restarts, but long enough not to flood the log. */
const INITIAL_BACKOFF_MS = 100;
const MAX_BACKOFF_MS = 5_000;

/** A process that ran this long resets the backoff. */
const STABLE_MS = 10_000;

/** Matches the agent's default resync period. */
const PROBE_MS = 30_000;

const IDLE_MS = 3_600_000;

const clock = systemClock;

/**
 * Runs until SIGTERM or SIGINT, and returns the exit code.
 * @throws HostError if not root; MissingToolError, AddonError
 */
export async function runTunnel(options: TunnelOptions, version: string): Promise<number> {
  requireRoot("run the tunnel");
  const { interface: name } = options;
  const log = createLogger({ level: options.logLevel, component: "tunnel" });
  const stop = new AbortController();
  const stopped = stopSignal().then(() => stop.abort());
  return withResources(log, async (resources) => {
    if (kernelHasWireguard()) {
      log.info("this kernel has WireGuard: nothing to run", { version });
      // Signal handlers alone do not keep a Node.js process alive.
      resources.push(every(clock, IDLE_MS, () => {}));
      await stopped;
      return 0;
    }
    log.info("this kernel has no WireGuard: running wireguard-go", { version, interface: name });
    // The driver kills a wireguard-go that hangs on reads, which works only from the same PID namespace.
    const device = await createDeviceDriver({ name, mode: "userspace", onWarning: (text) => log.warn(text) });
    resources.push(() => device.close());
    resources.push(every(clock, PROBE_MS, () => void device.read().catch(() => {})));
    await supervise(name, log, stop.signal);
    log.info("stopped; this host has no WireGuard until the tunnel runs again");
    return 0;
  });
}

async function supervise(name: string, log: Logger, signal: AbortSignal): Promise<void> {
  let backoff = INITIAL_BACKOFF_MS;
  while (!signal.aborted) {
    const startedAt = clock.elapsed();
    try {
      const how = await runUserspace({ name }, signal);
      if (!signal.aborted) log.warn("wireguard-go ended; restarting it", { how });
    } catch (error) {
      if (!signal.aborted) log.error("cannot run wireguard-go; retrying", { error });
    }
    if (clock.elapsed() - startedAt > STABLE_MS) backoff = INITIAL_BACKOFF_MS;
    await sleep(clock, backoff, signal).catch(() => {});
    backoff = Math.min(MAX_BACKOFF_MS, backoff * 2);
  }
}
