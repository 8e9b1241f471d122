/** What `kg` needs before it may change a host: root, and exclusive use of the WireGuard link. */
import { connect } from "node:net";
import { lockSocket, tryLockLink } from "../../linux/lock/index.ts";

/** `kg` cannot work on this host. The message says how to fix that. */
export class HostError extends Error {
  readonly code = "host";
}

/** @throws HostError unless the process runs as root */
export function requireRoot(action: string): void {
  if (process.getuid?.() === 0) return;
  throw new HostError(
    `cannot ${action}: kg changes links, routes and the firewall, so it has to run as root ` +
      "(in a pod: as user 0 with NET_ADMIN)",
  );
}

/**
 * Locks the link for this process, and returns the function that unlocks it.
 * @throws HostError if another agent or `kgctl connect` holds the lock
 */
export async function lockLink(link: string): Promise<() => Promise<void>> {
  const unlock = await tryLockLink(link);
  if (unlock !== undefined) return unlock;
  throw new HostError(`cannot start: another kg manages ${link} on this host; stop it first`);
}

/** An agent that is suspended by a signal still holds its lock. */
export function isLinkLocked(link: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path: lockSocket(link) });
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", () => resolve(false));
  });
}
