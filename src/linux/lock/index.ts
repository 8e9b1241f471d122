/**
 * Gives one process exclusive use of a WireGuard link. The lock is an abstract Unix socket: it is scoped to
 * the network namespace, and the kernel releases it however the process ends.
 */
import { once } from "node:events";
import { createServer } from "node:net";
import { AGENT_SOCKET } from "../../mesh/index.ts";

/** Resolves to the function that unlocks the link, or to undefined if another process holds the lock. */
export async function tryLockLink(link: string): Promise<(() => Promise<void>) | undefined> {
  const server = createServer((connection) => connection.destroy());
  try {
    await once(server.listen({ path: lockSocket(link) }), "listening");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") return undefined;
    throw error;
  }
  server.unref();
  return () => new Promise((resolve) => server.close(() => resolve()));
}

export function lockSocket(link: string): string {
  return `\0${AGENT_SOCKET}${link}`;
}
