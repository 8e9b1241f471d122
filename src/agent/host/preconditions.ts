/** What `kg` needs before it may change a host: root, and exclusive use of the WireGuard link. */
import { connect, createServer } from "node:net";
import { AGENT_SOCKET } from "../../mesh/index.ts";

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
 * Locks the link for this process, and returns the function that unlocks it. The lock is an abstract Unix
 * socket: it is scoped to the network namespace, and the kernel releases it however the process ends.
 * @throws HostError if another agent holds the lock
 */
export async function lockLink(link: string): Promise<() => Promise<void>> {
  const server = createServer((connection) => connection.destroy());
  await new Promise<void>((resolve, reject) => {
    server.once("error", (cause: NodeJS.ErrnoException) => {
      const message = `cannot start: another kg manages ${link} on this host; stop it first`;
      reject(cause.code === "EADDRINUSE" ? new HostError(message, { cause }) : cause);
    });
    server.listen({ path: socketName(link) }, resolve);
  });
  server.unref();
  return () => new Promise((resolve) => server.close(() => resolve()));
}

/** An agent that is suspended by a signal still holds its lock. */
export function isLinkLocked(link: string): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = connect({ path: socketName(link) });
    probe.once("connect", () => {
      probe.destroy();
      resolve(true);
    });
    probe.once("error", () => resolve(false));
  });
}

function socketName(link: string): string {
  return `\0${AGENT_SOCKET}${link}`;
}
