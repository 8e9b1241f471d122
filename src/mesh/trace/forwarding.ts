/**
 * What the kernel does with one packet on a host that has a given `HostState`. The firewall functions mirror
 * the rules in `linux/firewall`.
 */
import { type Address, containsAddress, isPublic, type Prefix } from "../../ip/index.ts";
import type { PeerConfig } from "../../wireguard/index.ts";
import { type AccessEntry, namesMetadata, WHOLE_MESH } from "../access/list.ts";
import type { AnySetName, Firewall, HostState, LinkRole, Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";

export interface Packet {
  /** Undefined until the sending host has chosen one. */
  readonly source: Address | undefined;
  readonly destination: Address;
  /** Undefined if the packet came from this host, a pod, or a link that has no role. */
  readonly inputLink: LinkRole | undefined;
}

type AnyRoute = Pick<Route, "destination" | "metric">;

/**
 * Applies the policy rules, and then the main table. Undefined means the host's default route.
 * @param foreign routes of the main table that the kernel or a CNI provides. They win a tie.
 */
export function selectRoute<Foreign extends AnyRoute>(
  { rules, routes }: HostState,
  foreign: readonly Foreign[],
  { source, destination, inputLink }: Packet,
): Route | Foreign | undefined {
  const inTable = (table: number) => routes.filter((route) => route.table === table);
  for (const rule of rules.toSorted((a, b) => a.priority - b.priority)) {
    const matches =
      rule.udpPort === undefined &&
      rule.sourcePort === undefined &&
      (rule.from === undefined || (source !== undefined && containsAddress(rule.from, source))) &&
      (rule.to === undefined || containsAddress(rule.to, destination)) &&
      (rule.inputLink === undefined || rule.inputLink === inputLink);
    const route = matches ? bestRoute(inTable(rule.table), destination) : undefined;
    if (route !== undefined) return route;
  }
  return bestRoute([...foreign, ...inTable(MAIN_TABLE)], destination);
}

/** The longest prefix, then the lowest metric, then the earliest route. */
function bestRoute<T extends AnyRoute>(routes: readonly T[], address: Address): T | undefined {
  return routes
    .filter(({ destination }) => containsAddress(destination, address))
    .sort((a, b) => b.destination.length - a.destination.length || a.metric - b.metric)[0];
}

/** The peer that WireGuard sends to for this destination, and the only one it accepts this source from. */
export function peerFor(peers: readonly PeerConfig[], address: Address): PeerConfig | undefined {
  const routes = peers.flatMap((peer) =>
    peer.allowedIPs.map((destination) => ({ destination, metric: 0, peer })),
  );
  return bestRoute(routes, address)?.peer;
}

/** How a packet leaves a host. An undefined link has no role, such as that of a pod. */
export interface Exit {
  readonly link: LinkRole | undefined;
  /** The destination itself on a route without a gateway. Undefined on the default route. */
  readonly nextHop: Address | undefined;
}

/** Whether the barrier drops a packet that none of the exceptions for certain protocols applies to. */
export function isStoppedByBarrier(
  firewall: Firewall | undefined,
  destination: Address,
  { link, nextHop }: Exit,
  isForwarded: boolean,
): boolean {
  if (firewall?.controlPlanePorts === undefined || link === "mesh" || link === "vxlan") return false;
  const has = (name: AnySetName, address: Address | undefined) =>
    address !== undefined && inSet(firewall.sets[name] ?? [], address);
  const hop = nextHop && nextHop.family !== destination.family ? destination : nextHop;
  const isAstray =
    (has("remote_internal", destination) &&
      !has("gateway_hops", hop) &&
      !has("neighbour_pods", destination)) ||
    has("absent_internal", destination) ||
    (has("neighbour_pods", destination) && !has("neighbour_hops", hop)) ||
    (has("own_pods", destination) && (!has("own_pods", hop) || link !== undefined));
  const hasNoNextHop = link === "private" && (has("remote_internal", hop) || has("neighbour_pods", hop));
  const isExempt =
    (firewall.allowsNoNextHop && hasNoNextHop) || (!isForwarded && has("host_direct", destination));
  return isAstray && !isExempt;
}

export interface Departure {
  readonly source: Address;
  readonly destination: Address;
  readonly link: LinkRole | undefined;
}

/** Whether the firewall masquerades the first packet of a connection, unless its source is that link's. */
export function masquerades(
  firewall: Firewall | undefined,
  { source, destination, link }: Departure,
): boolean {
  if (firewall === undefined) return false;
  const { sets, hidesNodes } = firewall;
  const isFromNode = inSet(sets.location_nodes, source);
  if (hidesNodes && isFromNode && link === "mesh") return true;
  if (inSet(sets.keep_source, destination)) return false;
  if (inSet(sets.masquerade_from, source)) return true;
  return inSet(sets.location_ips, destination) && !isFromNode;
}

/** In add-on mode the CNI is assumed to masquerade its pods towards everything outside the mesh. */
export function cniMasquerades(
  firewall: Firewall | undefined,
  podCIDRs: readonly Prefix[],
  { source, destination }: Departure,
): boolean {
  return inSet(podCIDRs, source) && !inSet([...podCIDRs, ...(firewall?.sets.keep_source ?? [])], destination);
}

function inSet(set: readonly Prefix[], address: Address): boolean {
  return set.some((prefix) => containsAddress(prefix, address));
}

/**
 * What a gateway allows from a source that arrives through WireGuard: the entries of its list that include the
 * destination, or undefined if it has no list. Metadata addresses need an entry even then.
 */
export function allowingEntries(
  firewall: Firewall | undefined,
  { source, destination }: { readonly source: Address; readonly destination: Address },
): readonly AccessEntry[] | undefined {
  const has = (set: AnySetName, address: Address) =>
    firewall?.sets[set]?.some((prefix) => containsAddress(prefix, address)) === true;
  const isMetadata = has("metadata", destination);
  if (!has("limited_sources", source)) return isMetadata ? [] : undefined;
  const list = firewall?.access?.find(({ sources }) => sources.some((each) => containsAddress(each, source)));
  const isInMesh = has("mesh_ranges", destination);
  return (list?.allow ?? [WHOLE_MESH]).filter(({ to }) => {
    if (typeof to === "object") return containsAddress(to, destination) && (!isMetadata || namesMetadata(to));
    return !isMetadata && (to === "mesh" ? isInMesh : !isInMesh && isPublic(destination));
  });
}
