/** The host changes that the agent makes before its first reconcile, when it knows nothing about the mesh. */
import type { Address } from "../../ip/index.ts";
import type { ConnectionReader, HostDriver } from "../../linux/index.ts";
import { type BootInput, blockAfterBoot, type HostChanges, removeApiServerRoutes } from "../../mesh/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import type { AgentDependencies } from "../dependencies.ts";
import { readLastBlocks, type StateFiles } from "./block-list.ts";

/**
 * Long enough for an API server or DNS server that starts with this host, and short enough for a terminal.
 */
const FIRST_CONTACT_MS = 30_000;

/** The API server was never reached. */
export class NoContactError extends Error {
  readonly code = "no-contact";
}

export interface StartupDependencies {
  readonly nodes: Pick<AgentDependencies["nodes"], "synced" | "lastError">;
  readonly host: Pick<HostDriver, "readDevice" | "read" | "apply">;
  readonly apiServer: () => readonly Address[];
  /** See `DetourWatch`. */
  readonly proxiedServers: () => readonly Address[];
  readonly log: Logger;
  readonly clock: Clock;
}

export interface BootDependencies extends Omit<BootInput, "list" | "barrier" | "links" | "connected"> {
  readonly connections: Pick<ConnectionReader, "read">;
  readonly host: Pick<HostDriver, "read" | "facts" | "apply">;
  readonly files: StateFiles;
  readonly hasKiloRoutes: () => boolean;
  readonly log: Logger;
}

/** Blocks mesh traffic until the first reconcile, if the host has just booted. A failure is only logged. */
export async function applyBootBlock(deps: BootDependencies) {
  const { host, files, connections, hasKiloRoutes, log, ...input } = deps;
  try {
    const [actual, { links }, stored] = await Promise.all([host.read(), host.facts(), readLastBlocks(files)]);
    const open = await connections.read(({ state, timeouts }) => state === "established" && timeouts === 0);
    const connected = open.map(({ remote }) => remote);
    const changes = blockAfterBoot(actual, { ...input, ...stored, links, connected });
    // A Kilo follower has no key and no route of ours, but its pods are running.
    if (changes === undefined || hasKiloRoutes()) return;
    await applyOrThrow(host, changes);
    log.info("the host has just booted; blocking pod traffic until the first reconcile");
  } catch (error) {
    log.warn("cannot block pod traffic until the first reconcile; it may leave unencrypted", { error });
  }
}

/**
 * Resolves some time after the Nodes have been listed. On a host without a mesh it gives up after 30 s, so
 * that a wrong configuration is noticed. With a mesh it waits indefinitely, because exiting would only delay
 * the recovery, and it alternates between the routes that it found and bypassing them for the API server.
 * @throws NoContactError
 */
export async function awaitFirstContact(deps: StartupDependencies, signal: AbortSignal): Promise<void> {
  const { nodes, host, log, apiServer, clock } = deps;
  // Starts the DNS lookup, so that the address is known when it is needed.
  apiServer();
  await sleep(clock, FIRST_CONTACT_MS, signal);
  if (nodes.synced) return;
  const device = await host.readDevice().catch(() => undefined);
  // A device without a key is the empty one that `kg tunnel` creates.
  if (device?.privateKey === undefined) {
    const cause = nodes.lastError;
    const reason = cause instanceof Error ? cause.message : "the list of Nodes did not arrive";
    throw new NoContactError(
      `cannot start: no contact with the API server within ${FIRST_CONTACT_MS / 1000} s: ${reason}`,
      { cause },
    );
  }
  log.warn("no contact with the API server yet; keeping the existing mesh", { error: nodes.lastError });
  let undo: HostChanges | undefined;
  try {
    while (!nodes.synced) {
      undo = undo ? await restoreRoutes(deps, undo) : await routeApiServerOutsideMesh(deps);
      await sleep(clock, FIRST_CONTACT_MS, signal);
    }
  } finally {
    // The next agent could not tell that they are missing.
    if (undo && !nodes.synced) await restoreRoutes(deps, undo);
  }
}

/** Returns the changes that undo it, or undefined if nothing was changed. */
async function routeApiServerOutsideMesh(deps: StartupDependencies): Promise<HostChanges | undefined> {
  const { nodes, host, apiServer, proxiedServers, log } = deps;
  try {
    const changes = removeApiServerRoutes(await host.read(), apiServer(), proxiedServers());
    if (changes === undefined || nodes.synced) return undefined;
    await applyOrThrow(host, changes);
    log.info("routing API server traffic outside the mesh");
    const { setRoutes, removeRoutes, addRules, removeRules } = changes;
    return { setRoutes: removeRoutes, removeRoutes: setRoutes, addRules: removeRules, removeRules: addRules };
  } catch (error) {
    log.warn("cannot route API server traffic outside the mesh", { error });
    return undefined;
  }
}

async function restoreRoutes({ host, log }: StartupDependencies, undo: HostChanges): Promise<undefined> {
  try {
    await applyOrThrow(host, undo);
    log.info("routing API server traffic through the mesh");
  } catch (error) {
    log.warn("cannot restore the mesh routes to the API server", { error });
  }
}

async function applyOrThrow(host: Pick<HostDriver, "apply">, changes: HostChanges): Promise<void> {
  const failures = await host.apply(changes, new AbortController().signal);
  if (failures.length > 0) throw new Error(failures.map(({ message }) => message).join("; "));
}
