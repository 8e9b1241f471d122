/** Turns what a user asks for into a new Peer's `spec.access`, and warns of what would keep it from working. No I/O. */
import { type Address, containsPrefix, hostPrefix, isCatchAll, type Prefix } from "../../ip/index.ts";
import {
  type AccessEntry,
  accessEntry,
  formatTime,
  INTERNET,
  lacksAccessLists,
  type PeerAccessSpec,
  type PlanInput,
  WHOLE_MESH,
} from "../../mesh/index.ts";
import { abbreviate } from "../report.ts";

export interface AccessChoice {
  /** Empty leaves it to the cluster's default. */
  readonly allow: readonly AccessEntry[];
  /** Milliseconds. */
  readonly expires: number | undefined;
  readonly allTraffic?: boolean | undefined;
}

export type AccessRequest = Omit<PeerAccessSpec, "allowedIPs">;

/**
 * Undefined if the cluster's default is enough, so that the Peer also works with agents that have no access lists.
 * @param nameServers those that the client will use
 */
export function accessFor(
  { allow, expires, allTraffic }: AccessChoice,
  { options, now }: Pick<PlanInput, "options" | "now">,
  nameServers: readonly Address[] = [],
): AccessRequest | undefined {
  const given = allow.length === 0 && allTraffic && options.peerAccess === "mesh" ? [WHOLE_MESH] : allow;
  const dns = nameServers.flatMap((server) =>
    (["udp", "tcp"] as const).map((protocol) => accessEntry(hostPrefix(server), protocol, "53")),
  );
  const entries = [...given, ...(allTraffic ? [INTERNET] : []), ...dns];
  if (given.length === 0 && expires === undefined) return undefined;
  return {
    ...(given.length > 0 && { allow: [...new Set(entries.map(({ text }) => text))] }),
    ...(expires !== undefined && { expires: formatTime(now + Math.ceil(expires / 1000)) }),
  };
}

/** What a client must route to use its list. A default route is left to `--all-traffic`. */
export function listedRoutes(allow: readonly AccessEntry[] = []): Prefix[] {
  return allow.flatMap(({ to }) => (typeof to === "string" || isCatchAll(to) ? [] : to));
}

/** @param routes the networks that the client routes through a gateway */
export function accessWarnings(
  access: AccessRequest | undefined,
  routes: readonly Prefix[],
  { nodes, options }: Pick<PlanInput, "nodes" | "options">,
): string[] {
  const older = access === undefined ? [] : lacksAccessLists(nodes);
  const usesMesh = access?.allow ? access.allow.includes(WHOLE_MESH.text) : options.peerAccess === "mesh";
  const unknown = routes.filter(
    (route) => !options.serviceCIDRs.some((known) => containsPrefix(known, route)),
  );
  return [
    older.length > 0 &&
      `the agents on ${abbreviate(older)} have no access lists, so they ignore this Peer, and their pods' replies to it leave unencrypted; upgrade them first`,
    usesMesh &&
      unknown.length > 0 &&
      `${abbreviate(unknown.map(({ text }) => text))} is not in the agents' mesh.serviceCIDRs, so "mesh" may not include it; add it there, or use --allow`,
  ].filter((warning) => typeof warning === "string");
}
