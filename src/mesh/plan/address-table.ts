/**
 * The address table: where this host may send a packet, by destination. The longest matching prefix decides, and
 * an address without an entry is not the mesh's. The firewall's barrier is rendered from it.
 *
 * A mesh address reaches the underlay only through a named exception. The table restricts the host's own packets
 * only where one of our routes decides their way, so it changes nothing until another program interferes.
 *
 * No entry depends on which gateway leads, so a failover never waits for nftables.
 */

import {
  hostPrefix,
  indexByPrefix,
  isHostPrefix,
  mergePrefixes,
  type Prefix,
  type PrefixIndex,
  subtractPrefixes,
  textsOf,
} from "../../ip/index.ts";
import { isPlausiblePodCIDR } from "../blocked/list.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { Route } from "../host-state.ts";
import { BLOCKED_METRIC, MAIN_TABLE } from "../names.ts";
import type { MeshOptions, OwnHost } from "../options.ts";
import { isAddOn } from "../overlay/index.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import { type Claim, isSegment } from "../topology/claims.ts";
import type { Topology } from "../topology/topology.ts";
import type { AddressException } from "./exceptions.ts";
import { unconfirmedInternalIPs } from "./internal-endpoints.ts";
import type { Underlay } from "./underlay.ts";
import { underlayEndpoints } from "./underlay-endpoints.ts";
import { internalPrefixes, isLeftToCni, routedSegments, type Vicinity } from "./vicinity.ts";

/**
 * - `own-pods`: only to a pod of this node.
 * - `neighbour`: only to a node of this location.
 * - `mesh`: only into WireGuard, or to a gateway of this location.
 * - `blocked`: nowhere, because the mesh has no way there.
 */
export type Verdict = "own-pods" | "neighbour" | "mesh" | "blocked" | AddressException;

/**
 * Addresses of the kind `pods` exist only in the mesh. A `network` also exists without it, so the host may have routes
 * of its own inside. A `node` may run etcd or the API server.
 */
type Kind = "pods" | "node" | "network";

export interface AddressEntry {
  readonly prefix: Prefix;
  readonly kind: Kind;
  /** The route that we install for it in the main table. */
  readonly route: "unicast" | "unreachable" | "none";
  /** For the packets of pods and of other machines. */
  readonly forwarded: Verdict;
  /** For the host's own packets. */
  readonly host: Verdict;
}

/** A host whose unicast routes are decided. The address table and the firewall are both planned from it. */
export interface RoutedHost {
  readonly facts: MeshFacts;
  readonly vicinity: Vicinity;
  readonly topology: Topology;
  /** Without the stale nodes. */
  readonly liveTopology: Topology;
  /** The effective options from `resolveMesh`. */
  readonly options: MeshOptions;
  readonly own: OwnHost;
  readonly underlay: Underlay;
  /** The winning claims, with each split range replaced by its parts. */
  readonly claims: readonly Claim[];
  /** The host's unicast routes, before add-on mode splits those to pod CIDRs. */
  readonly routes: readonly Route[];
}

interface AddressTableInput extends RoutedHost {
  /** The host's `unreachable` routes. */
  readonly fallbacks: readonly Route[];
  /** The mesh's ranges that get no `unreachable` route, because the host needs something inside them. */
  readonly needed: readonly Prefix[];
}

type Matcher = (entry: AddressEntry) => boolean;

export class AddressTable {
  readonly #entries = new Map<string, AddressEntry>();
  #index: PrefixIndex<AddressEntry> | undefined;

  /** The most specific entry that covers the prefix. */
  lookup(prefix: Prefix): AddressEntry | undefined {
    return this.#entries.get(prefix.text) ?? this.#sorted.covering(prefix)[0]?.[1];
  }

  /** All addresses whose entry matches, merged. */
  *select(matches: Matcher): Steps<Prefix[]> {
    const parts: Prefix[] = [];
    yield* mapInSteps([...this.#entries.values()].filter(matches), (entry) => {
      if (isHostPrefix(entry.prefix)) parts.push(entry.prefix);
      else for (const part of this.withoutOthers(entry.prefix, matches)) parts.push(part);
    });
    yield;
    return mergePrefixes(parts);
  }

  /** The prefix, without the entries inside it that do not match. */
  withoutOthers(prefix: Prefix, matches: Matcher): Prefix[] {
    const others = this.#sorted.within(prefix).filter(([, entry]) => !matches(entry));
    return subtractPrefixes(
      prefix,
      others.map(([hole]) => hole),
    );
  }

  /** Of the entries for one prefix, the last wins. */
  set(entries: readonly AddressEntry[]): void {
    for (const entry of entries) this.#entries.set(entry.prefix.text, entry);
    if (entries.length > 0) this.#index = undefined;
  }

  get #sorted(): PrefixIndex<AddressEntry> {
    this.#index ??= indexByPrefix([...this.#entries.values()]);
    return this.#index;
  }
}

/** A later entry replaces an earlier one with the same prefix. */
export function* planAddresses(input: AddressTableInput): Steps<AddressTable> {
  const table = new AddressTable();
  table.set(fallbackEntries(input));
  yield;
  table.set([...routedEntries(input), ...cniEntries(input)]);
  yield;
  table.set(hostEntries(input, table));
  yield;
  table.set([...coveredNodeEntries(input, table), ...unroutedEntries(input, table)]);
  return table;
}

function fallbackEntries({ facts, options, fallbacks }: AddressTableInput): AddressEntry[] {
  const podCIDRs = textsOf(facts.nodes.flatMap((node) => node.podCIDRs));
  return fallbacks.map(({ destination, metric }) => {
    // The block list has the pod CIDRs of deleted Nodes.
    const isDeleted = metric === BLOCKED_METRIC;
    const isPods = isDeleted || (podCIDRs.has(destination.text) && isPlausiblePodCIDR(destination));
    // Another CNI may give a deleted Node's range to a new one. Its route then overrides our fallback.
    const verdict = isDeleted && !options.local ? "other-cni" : "mesh";
    const entry = entryFor(destination, isPods ? "pods" : "network", "unreachable", verdict);
    // A network is blocked unless it has a route too, in which case `routedEntries` replaces this entry.
    return isPods || destination.text === options.subnet.text ? entry : { ...entry, forwarded: "blocked" };
  });
}

function routedEntries({ topology: { own }, underlay, claims, routes }: AddressTableInput): AddressEntry[] {
  const routed = new Set<string>();
  for (const { table, destination } of routes) if (table === MAIN_TABLE) routed.add(destination.text);
  // A leader reaches tunnel addresses by the connected route of its WireGuard link.
  const hasRoute = ({ prefix, kind }: Claim) =>
    routed.has(prefix.text) || (kind === "tunnel address" && !underlay.overlapsLocal(prefix));
  return claims.filter(hasRoute).map((claim) => {
    const { prefix, kind, holder } = claim;
    const isNear = isSegment(holder) && holder.neighbourhood === own?.neighbourhood;
    const isNeighbour = isNear && (kind === "pod CIDR" || holder !== own);
    return entryFor(prefix, kindOf(claim), "unicast", isNeighbour ? "neighbour" : "mesh");
  });
}

/** The pods to which the CNI has the routes: this node's, and beside another CNI those of its neighbours. */
function cniEntries({ facts, vicinity, options, underlay }: AddressTableInput): AddressEntry[] {
  const neighbours = facts.nodes.filter((node) => isLeftToCni(node, vicinity, options));
  // An unknown CNI that routes the location itself may ignore the pod CIDRs, as Calico does.
  const verdict = options.cni || options.local || isAddOn(options) ? "own-pods" : "other-cni";
  return [
    ...neighbours
      .flatMap(({ podCIDRs }) => podCIDRs)
      .map((pods) => entryFor(pods, "pods", "none", "other-cni")),
    ...(vicinity.own?.podCIDRs ?? []).map((pods) =>
      underlay.isFreeForPods(pods)
        ? entryFor(pods, "pods", "unreachable", verdict)
        : exempt(pods, "local-network"),
    ),
  ];
}

function kindOf({ kind, prefix, holder }: Claim): Kind {
  if (kind === "internal IP") return "node";
  const isPodCIDR = kind === "pod CIDR" || (!isSegment(holder) && holder.facts.isFromClusterMesh);
  return isHostPrefix(prefix) || (isPodCIDR && isPlausiblePodCIDR(prefix)) ? "pods" : "network";
}

/**
 * The host's own networks, which the kernel prefers to our wider routes. A connected network counts wherever it
 * is. Another program's route, or a neighbour's annotation, must not take addresses away from pods.
 */
function hostEntries({ own, vicinity, underlay }: AddressTableInput, table: AddressTable): AddressEntry[] {
  const kindAt = (prefix: Prefix) => table.lookup(prefix)?.kind ?? "network";
  const gateway = own.gateway ? [hostPrefix(own.gateway)] : [];
  const routed = [...(own.routed ?? []), ...gateway].filter((prefix) => kindAt(prefix) === "network");
  const neighbours = vicinity.nearIPs.filter((prefix) => kindAt(prefix) !== "pods");
  return [
    ...[...underlay.networks, ...routed].map((prefix) => exempt(prefix, "local-network")),
    ...neighbours.map((prefix) => exempt(prefix, "location")),
  ];
}

/** A node may run etcd even if the route to its internal IP is that of a Peer or of a location's network. */
function coveredNodeEntries({ facts }: AddressTableInput, table: AddressTable): AddressEntry[] {
  return internalPrefixes(facts.nodes).flatMap((prefix) => {
    const cover = table.lookup(prefix);
    if (cover?.host !== "mesh" || cover.kind === "node") return [];
    return cover.kind === "network" || isHostPrefix(cover.prefix) ? { ...cover, prefix, kind: "node" } : [];
  });
}

/**
 * The mesh's addresses that have no route of their own. Nothing is forwarded to them outside the mesh, but the
 * host must stay able to reach them, unless one of our wider routes covers them.
 */
function unroutedEntries(input: AddressTableInput, table: AddressTable): AddressEntry[] {
  const { facts, vicinity, underlay, claims, needed, liveTopology, own } = input;
  const entries: AddressEntry[] = [];
  /** @param create receives the entry of the route that covers the prefix, if there is one */
  const add = (prefix: Prefix, create: (cover: AddressEntry | undefined) => Omit<AddressEntry, "prefix">) => {
    const entry = table.lookup(prefix);
    const isTaken = entry?.prefix.text === prefix.text || (entry?.kind === "pods" && entry.host !== "mesh");
    if (!isTaken) entries.push({ ...create(entry?.host === "mesh" ? entry : undefined), prefix });
  };
  const addHole = (prefix: Prefix, exception: AddressException) =>
    add(prefix, (cover) => cover ?? exempt(prefix, exception));
  const addNode = (prefix: Prefix, host: Verdict) =>
    add(prefix, (cover) => {
      if (cover?.route === "unicast") return { ...cover, kind: "node" };
      const forwarded = underlay.isApiServer(prefix.text) ? "mesh" : "blocked";
      return { kind: "node", route: "none", forwarded, host: cover?.host ?? host };
    });

  for (const prefix of needed) {
    const unrouted = { kind: "network", route: "none", forwarded: "mesh" } as const;
    add(prefix, (cover) => ({ ...unrouted, host: cover ? "mesh" : "needed-range" }));
  }
  if (needed.length > 0) {
    for (const prefix of vicinity.endpointAddresses.values()) addHole(prefix, "endpoint");
    for (const node of facts.nodes.filter(vicinity.isNear))
      for (const prefix of node.allowedLocationIPs) addHole(prefix, "location");
  }
  for (const prefix of (own.apiServer ?? []).map(hostPrefix)) {
    const entry = table.lookup(prefix);
    const isInternalIP = claims.some(
      ({ kind, prefix: { text } }) => kind === "internal IP" && text === prefix.text,
    );
    if (entry?.host === "mesh") entries.push({ ...entry, prefix, kind: "node" });
    else if (
      isInternalIP &&
      underlay.bypassesMesh(prefix) &&
      !vicinity.endpointAddresses.has(prefix.base.text)
    )
      addNode(prefix, "api-server");
    else addHole(prefix, "api-server");
  }
  for (const prefix of absentInternalIPs(input)) addNode(prefix, "absent-node");
  for (const { prefix, host } of unconfirmedInternalIPs(liveTopology, underlay, own)) addNode(prefix, host);
  return entries;
}

/** Whether packets may reach the address only through the mesh, if at all. */
export function isRemote({ forwarded }: AddressEntry): boolean {
  return forwarded === "mesh" || forwarded === "blocked";
}

/** The internal IPs of remote nodes that have no route, are behind NAT and have not answered yet, or have a detour. */
function absentInternalIPs(input: AddressTableInput): Prefix[] {
  const { options, liveTopology: topology, facts, vicinity, underlay } = input;
  if (!options.routeInternalIP) return [];
  const routed = routedSegments(input.claims, input.routes);
  const reachable = topology.segments.filter(
    ({ name, isUndiscovered }) => routed.has(name) && !isUndiscovered,
  );
  const ready = new Set(reachable.flatMap(({ members }) => members.map(({ name }) => name)));
  const absent = facts.nodes.filter((node) => !ready.has(node.name) && !vicinity.isNear(node));
  const endpoints = textsOf(absent.length === 0 ? [] : underlayEndpoints(facts, topology));
  return [
    // On a local network the address may belong to another machine, such as the router.
    ...internalPrefixes(absent).filter(({ text, base }) => !endpoints.has(text) && !underlay.isOnLink(base)),
    // Such a node announces its internal IP as its endpoint, but only its own network can reach it.
    ...internalPrefixes(absent.filter((node) => node.reportsNat)).filter((ip) => !underlay.overlapsLocal(ip)),
    ...underlay.detoured,
  ];
}

function entryFor(prefix: Prefix, kind: Kind, route: AddressEntry["route"], verdict: Verdict): AddressEntry {
  return { prefix, kind, route, forwarded: verdict, host: verdict };
}

function exempt(prefix: Prefix, exception: AddressException): AddressEntry {
  return entryFor(prefix, "network", "none", exception);
}
