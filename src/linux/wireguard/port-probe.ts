/**
 * Checks that the listen port is free. The kernel module reports a conflict only when the link is set up, and
 * wireguard-go never does.
 */
import { createSocket } from "node:dgram";
import { readdir } from "node:fs/promises";
import { busyPortError } from "./errors.ts";
import { readUserspace, SOCKET_FOLDER } from "./uapi-client.ts";

/** Throws `DEVICE_BUSY_PORT` if another IPv4 or IPv6 socket in this network namespace holds the port. */
export async function assertPortFree(name: string, port: number): Promise<void> {
  for (const type of ["udp4", "udp6"] as const) {
    if (await canBind(type, port)) continue;
    throw busyPortError(name, port, await findPortHolder(name, port));
  }
}

/** Only EADDRINUSE counts, because binding also fails on a host without IPv6. */
function canBind(type: "udp4" | "udp6", port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket({ type, ipv6Only: type === "udp6" });
    socket.once("error", (error: NodeJS.ErrnoException) => {
      socket.close();
      resolve(error.code !== "EADDRINUSE");
    });
    socket.bind({ port, exclusive: true }, () => {
      socket.close(() => resolve(true));
    });
  });
}

/** Finds another userspace WireGuard device that listens on this port. */
async function findPortHolder(name: string, port: number): Promise<string | undefined> {
  const files = await readdir(SOCKET_FOLDER).catch(() => []);
  for (const file of files.filter((entry) => entry.endsWith(".sock") && entry !== `${name}.sock`)) {
    const device = await readUserspace(`${SOCKET_FOLDER}/${file}`).catch(() => undefined);
    if (device?.listenPort === port) return file.slice(0, -".sock".length);
  }
  return undefined;
}
