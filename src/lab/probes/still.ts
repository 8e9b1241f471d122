/** Stillness: a mesh at rest is one whose hosts have not changed for a while. Looked at from outside, not asked of the agents. */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { LabHost } from "../host.ts";
import { patient } from "../patience.ts";

export interface StillOptions {
  /** Milliseconds without a change, more on a slower machine (`patient`). @default 1000: an agent debounces for 500 at the most */
  readonly quiet?: number | undefined;
  /** Milliseconds until it gives up. @default 30000 */
  readonly timeout?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds between looks. A look costs some 10 ms of CPU a host. */
const INTERVAL = 200;

/** Looks that must be as the one before. */
const FEWEST_LOOKS = 2;

/**
 * Addresses, routes of all tables, rules, firewall, and WireGuard without what traffic changes (counters, handshakes, endpoints learned), in few
 * processes: on an emulated machine starting them is what takes long. wireguard-go gives peers in any order.
 */
const LOOK = `
printf 'addr\\nroute show table all\\nrule\\n' | ip -o -batch -
nft -s list ruleset
wg show all allowed-ips | sort
wg show all listen-port
`;

/** Waits until no host has changed for a while, and tells how long that took from the call to the last change, in milliseconds. */
export async function waitUntilStill(hosts: readonly LabHost[], options: StillOptions = {}): Promise<number> {
  const quiet = patient(options.quiet ?? 1000);
  const started = Date.now();
  let last = await lookAt(hosts);
  let changed = started;
  let same = 0;
  // Where the processors are taken or emulated a look may take as long as the whole pause: one that is the same is no proof yet.
  while (same < FEWEST_LOOKS || Date.now() - changed < quiet) {
    if (Date.now() - started > patient(options.timeout ?? 30_000)) {
      throw new LabError(
        "timeout",
        `cannot wait for stillness: hosts still change after ${Date.now() - started} ms`,
      );
    }
    await sleep(INTERVAL, undefined, { signal: options.signal });
    const now = await lookAt(hosts);
    same = now === last ? same + 1 : 0;
    if (now !== last) changed = Date.now();
    last = now;
  }
  return changed - started;
}

/** A short text that is the same while nothing on the host changes but traffic. */
export async function fingerprint(host: LabHost): Promise<string> {
  const { stdout } = await host.execute(["sh", "-c", LOOK]);
  return createHash("sha256").update(stdout).digest("base64");
}

async function lookAt(hosts: readonly LabHost[]): Promise<string> {
  return (await Promise.all(hosts.map((host) => fingerprint(host)))).join("\n");
}
