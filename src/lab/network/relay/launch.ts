/** The machine has no way into the lab but sockets in files: a relay on a host leads from each of them to a port of that host. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import type { LabHost } from "../../hosts/host.ts";
import type { Folder } from "../../state-folder.ts";
import { patient } from "../../wait.ts";

export interface RelaysOptions {
  readonly host: LabHost;
  /** Address on the host at which the ports are served. */
  readonly address: string;
  readonly ports: readonly number[];
  readonly state: Folder;
  /** The built `lab` program. */
  readonly program: string;
  readonly signal?: AbortSignal | undefined;
}

/** Milliseconds for the relay to listen; it takes some 100. */
const RELAY_LIMIT = 10_000;

/** Milliseconds between looks. */
const LOOK_INTERVAL = 50;

/** Starts a relay, which ends with its host, and gives the socket that leads to a port. @throws LabError `process` */
export async function startRelays(options: RelaysOptions): Promise<(port: number) => string> {
  const { host, address, ports, state, program, signal } = options;
  const sockets = new Map(ports.map((port) => [port, join(state.path, `port-${port}.sock`)] as const));
  const ways = [...sockets].map(([port, path]) => `${path}=${address}:${port}`);
  const relay = await host.startDaemon("relay", [process.execPath, program, "relay", ...ways]);
  const deadline = Date.now() + patient(RELAY_LIMIT);
  while (![...sockets.values()].every((path) => existsSync(path))) {
    if (!relay.running || Date.now() > deadline)
      throw new LabError("process", `cannot reach ports of ${host.name}: no relay\n${relay.tail()}`);
    await sleep(LOOK_INTERVAL, undefined, { signal });
  }
  return (port) => {
    const path = sockets.get(port);
    if (path === undefined) throw new LabError("missing", `cannot reach port ${port}: no relay leads to it`);
    return path;
  };
}
