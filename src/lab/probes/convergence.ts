/** Detects convergence by polling the network state of hosts, without relying on the agents. */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { LabHost } from "../hosts/host.ts";
import { scaledTimeout } from "../wait.ts";

export interface ConvergenceOptions {
  /** Milliseconds without a change, scaled on slow machines. @default QUIET_MS */
  readonly quiet?: number | undefined;
  /** Milliseconds. @default 30000 */
  readonly timeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Twice the agent's debounce. */
export const QUIET_MS = 1000;

/** Milliseconds between polls. A poll takes about 10 ms of CPU for each host. */
const INTERVAL = 200;

const MIN_UNCHANGED_POLLS = 2;

/**
 * Prints addresses, routes, rules, the firewall and WireGuard's configuration, but nothing that traffic
 * changes (counters, handshakes, roaming endpoints). It uses few processes, because they start slowly under
 * emulation. Peers are sorted because wireguard-go lists them in any order.
 */
const SCRIPT = `
printf 'addr\\nroute show table all\\nrule\\n' | ip -o -batch -
nft -s list ruleset
wg show all allowed-ips | sort
wg show all listen-port
`;

/** Waits until no host changes any more. Returns the milliseconds from this call to the last change. */
export async function waitUntilConverged(
  hosts: readonly LabHost[],
  options: ConvergenceOptions = {},
): Promise<number> {
  const quiet = scaledTimeout(options.quiet ?? QUIET_MS);
  const started = Date.now();
  let last = await fingerprintAll(hosts);
  let changed = started;
  let same = 0;
  // On a busy or emulated machine, one poll can take the whole quiet period, so require several.
  while (same < MIN_UNCHANGED_POLLS || Date.now() - changed < quiet) {
    if (Date.now() - started > scaledTimeout(options.timeout ?? 30_000)) {
      throw new LabError(
        "timeout",
        `hosts did not converge: still changing after ${Date.now() - started} ms`,
      );
    }
    await sleep(INTERVAL, undefined, { signal: options.signal });
    const now = await fingerprintAll(hosts);
    same = now === last ? same + 1 : 0;
    if (now !== last) changed = Date.now();
    last = now;
  }
  return changed - started;
}

/** A hash of the host's network configuration. Traffic does not change it. */
export async function fingerprint(host: LabHost): Promise<string> {
  const { stdout } = await host.execute(["sh", "-c", SCRIPT]);
  return createHash("sha256").update(stdout).digest("base64");
}

async function fingerprintAll(hosts: readonly LabHost[]): Promise<string> {
  return (await Promise.all(hosts.map((host) => fingerprint(host)))).join("\n");
}
