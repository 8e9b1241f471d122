/** Exposes TCP ports of a host as Unix sockets, because the machine has no route into the lab. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { LabError } from "../../errors.ts";
import type { LabHost } from "../../hosts/host.ts";
import type { Folder } from "../../state-folder.ts";
import { pollUntil } from "../../wait.ts";

export interface RelaysOptions {
  readonly host: LabHost;
  /** The host's address at which the ports are served. */
  readonly address: string;
  readonly ports: readonly number[];
  readonly state: Folder;
  /** Path of the built `lab` program. */
  readonly program: string;
  readonly signal?: AbortSignal | undefined;
}

/** The relay normally starts in about 100 ms. */
const START_TIMEOUT_MS = 10_000;

/**
 * Starts a relay process, which exits with its host.
 * @returns a function from a port to the path of its socket
 * @throws LabError `process`
 */
export async function startRelays(options: RelaysOptions): Promise<(port: number) => string> {
  const { host, address, ports, state, program, signal } = options;
  const sockets = new Map(ports.map((port) => [port, join(state.path, `port-${port}.sock`)] as const));
  const mappings = [...sockets].map(([port, path]) => `${path}=${address}:${port}`);
  const relay = await host.startDaemon("relay", [process.execPath, program, "relay", ...mappings]);
  const listening = () => [...sockets.values()].every((path) => existsSync(path));
  if (!(await pollUntil(listening, { timeoutMs: START_TIMEOUT_MS, intervalMs: 50, process: relay, signal })))
    throw new LabError("process", `cannot start the relay on ${host.name}\n${relay.tail()}`);
  return (port) => {
    const path = sockets.get(port);
    if (path === undefined) throw new LabError("missing", `cannot reach port ${port}: it is not relayed`);
    return path;
  };
}
