/**
 * The path table: how this host reaches each segment and Peer right now. It changes far more often than what an
 * address is, so one record can be replaced without planning the mesh again, and the changes to the host follow
 * from the old and the new record. `leaders.ts` makes new records for a failover, and `endpoints.ts` for roaming.
 *
 * A record is identified by the name of its owner. The table takes no memory of its own: `pathOf` reads a record
 * from the plan's topology and device, which are sorted.
 */
import { interfaceAddress } from "../../ip/index.ts";
import { diffDevice, type PeerConfig, type PublicKey, sameEndpoint } from "../../wireguard/index.ts";
import { addressKey, diffHost, isEmptyChange, toDeviceStatus } from "../changes/diff.ts";
import { type HostChanges, NO_CHANGES } from "../host-changes.ts";
import type { LinkState, Route } from "../host-state.ts";
import { meshAddresses } from "../plan/gateway.ts";
import { isSegment } from "../plan/ownership.ts";
import type { Plan } from "../plan/plan.ts";
import type { EndpointChoice } from "../topology/endpoint-candidates.ts";
import { compareBytes } from "../topology/order.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import { routesThrough } from "./gateway-routes.ts";

export type PathOwner = Segment | Topology["peers"][number];

export interface PathRecord {
  /**
   * Has the gateways, their keys, their candidates and the selected endpoints. The leader of this host's own segment
   * is the next hop of every route that leaves the segment.
   */
  readonly owner: PathOwner;
  /**
   * The WireGuard peers of the owner's gateways, if this host has tunnels to them. Which one carries the owner's
   * prefixes is a matter of this record alone: routes name the owner, never a peer.
   */
  readonly peers: readonly PeerConfig[];
  /** See `Plan.inboundOnlyPeers`. */
  readonly inboundOnly: readonly PublicKey[];
}

export interface PathChange {
  readonly plan: Plan;
  /** Apply them in order. They involve neither WireGuard nor nftables. */
  readonly routing: readonly HostChanges[];
  /** Independent of `routing`. */
  readonly device: HostChanges | undefined;
  /** The tunnels of the new records. */
  readonly tunnels: readonly ReplacedTunnel[];
}

export interface ReplacedTunnel {
  readonly peer: PeerConfig;
  /** Undefined for a Peer. */
  readonly choice: EndpointChoice | undefined;
  readonly isInboundOnly: boolean;
  /** Whether the configured endpoint changed. */
  readonly hasMoved: boolean;
}

export function pathOf(plan: Plan, owner: PathOwner): PathRecord {
  const keys = isSegment(owner) ? owner.ends.map(({ node }) => node.publicKey) : [owner.facts.publicKey];
  const peers = plan.state.mesh?.device.peers ?? [];
  return {
    owner,
    peers: keys.flatMap((key) => peers[positionOfKey(peers, key)] ?? []),
    inboundOnly: keys.filter((key) => plan.inboundOnlyPeers.has(key)),
  };
}

/**
 * The only work that grows with the mesh is copying flat arrays, and rerouting if this host's leader changes.
 * @param records each has the same owner name and the same keys as a record of the plan
 */
export function replacePaths(plan: Plan, records: readonly PathRecord[]): PathChange {
  const topology = withOwners(plan.topology, records);
  const old = records.map(({ owner }) => pathOf(plan, owner));
  const inboundOnlyPeers = withInboundOnly(plan.inboundOnlyPeers, old, records);
  const { state, gatewayRoutes } = plan;
  if (state.mesh === undefined) throw new RangeError("cannot replace a path of a host outside the mesh");

  const [before, after] = [old.flatMap(({ peers }) => peers), records.flatMap(({ peers }) => peers)];
  const peers = [...state.mesh.device.peers];
  for (const peer of after) peers[positionOfKey(peers, peer.publicKey)] = peer;
  const present = toDeviceStatus({ listenPort: 0, peers: before });
  const device = diffDevice({ listenPort: 0, peers: after }, present, { now: 0 });

  const leader = topology.own?.leader;
  const isRerouted = leader && gatewayRoutes && leader.name !== plan.topology.own?.leader.name;
  const routes = isRerouted ? routesThrough(leader.name, gatewayRoutes, topology) : state.routes;
  const addresses = isRerouted ? meshAddresses(topology, leader) : state.mesh.addresses;
  const mesh = { ...state.mesh, addresses, device: { ...state.mesh.device, peers } };
  return {
    plan: withFields(plan, {
      topology,
      leader: topology.leader,
      inboundOnlyPeers,
      state: { ...state, mesh, routes },
    }),
    routing: isRerouted ? reroute(state.routes, routes, state.mesh, mesh) : [],
    device: device.peers.length === 0 ? undefined : { ...NO_CHANGES, device },
    tunnels: records.flatMap((record, at) => replacedTunnels(record, old[at])),
  };
}

/** Copies the plan without running its getter `nested`, which passes over the whole mesh. A spread would run it. */
export function withFields(plan: Plan, fields: Partial<Plan>): Plan {
  return Object.assign(Object.create(Object.prototype, Object.getOwnPropertyDescriptors(plan)), fields);
}

/** @param items sorted by name */
export function findByName<Item extends { readonly name: string }>(items: readonly Item[], name: string) {
  return items[positionOfName(items, name)];
}

function withOwners(topology: Topology, records: readonly PathRecord[]): Topology {
  const [segments, peers] = [[...topology.segments], [...topology.peers]];
  for (const { owner } of records) {
    if (isSegment(owner)) segments[positionOfName(segments, owner.name)] = owner;
    else peers[positionOfName(peers, owner.name)] = owner;
  }
  const own = topology.own && findByName(segments, topology.own.name);
  const leader = own !== undefined && own.leader === topology.ownNode;
  const wireguardIP = leader ? interfaceAddress(own.tunnelAddress, topology.subnet.length) : undefined;
  return { ...topology, segments, peers, own, leader, wireguardIP };
}

/** Returns the same set if it does not change, because it may have a key for every node. */
function withInboundOnly(
  keys: ReadonlySet<PublicKey>,
  old: readonly PathRecord[],
  records: readonly PathRecord[],
): ReadonlySet<PublicKey> {
  const before = old.flatMap(({ inboundOnly }) => inboundOnly);
  const after = records.flatMap(({ inboundOnly }) => inboundOnly);
  if (before.join() === after.join()) return keys;
  const changed = new Set(keys);
  for (const key of before) changed.delete(key);
  for (const key of after) changed.add(key);
  return changed;
}

function replacedTunnels({ owner, peers, inboundOnly }: PathRecord, old?: PathRecord): ReplacedTunnel[] {
  return peers.map((peer, at) => ({
    peer,
    choice: isSegment(owner) ? owner.ends.find(({ node }) => node.publicKey === peer.publicKey) : undefined,
    isInboundOnly: inboundOnly.includes(peer.publicKey),
    // WireGuard cannot forget an endpoint.
    hasMoved: peer.endpoint !== undefined && !sameEndpoint(old?.peers[at]?.endpoint, peer.endpoint),
  }));
}

/** Each route is replaced in place, and the tunnel address outlasts the routes that use it. */
function reroute(
  before: readonly Route[],
  after: readonly Route[],
  from: LinkState,
  to: LinkState,
): HostChanges[] {
  const { replaced, rest } = pairRoutes(before, after);
  const link = { create: false, addAddresses: [], removeAddresses: [] };
  const without = ({ addresses }: LinkState, other: LinkState) =>
    addresses.filter((address) => !other.addresses.map(addressKey).includes(addressKey(address)));
  const [addAddresses, removeAddresses] = [without(to, from), without(from, to)];
  return [
    { ...NO_CHANGES, mesh: addAddresses.length > 0 ? { ...link, addAddresses } : undefined },
    { ...NO_CHANGES, setRoutes: replaced, replacesOwnRoutes: true },
    rest,
    { ...NO_CHANGES, mesh: removeAddresses.length > 0 ? { ...link, removeAddresses } : undefined },
  ].filter((changes) => !isEmptyChange(changes));
}

/**
 * The lists have nearly the same destinations in the same order. Pairing those up is several times faster than
 * `diffHost`, which then compares only the few others.
 */
function pairRoutes(before: readonly Route[], after: readonly Route[]) {
  const replaced: Route[] = [];
  const unpaired: Route[] = [];
  let next = 0;
  for (const old of before) {
    const route = after[next];
    if (route?.destination !== old.destination || route.table !== old.table || route.metric !== old.metric) {
      unpaired.push(old);
      continue;
    }
    if (route !== old) replaced.push(route);
    next++;
  }
  const rest = diffHost(
    { routes: after.slice(next), rules: [] },
    { routes: unpaired, rules: [] },
    { now: 0 },
  );
  return { replaced, rest };
}

function positionOfKey(peers: readonly PeerConfig[], key: PublicKey): number {
  return search(peers, ({ publicKey }) => compareBytes(publicKey, key));
}

function positionOfName(items: readonly { readonly name: string }[], name: string): number {
  return search(items, (item) => compareBytes(item.name, name));
}

/** Binary search. Returns -1 if no item compares as equal. */
function search<Item>(items: readonly Item[], compare: (item: Item) => number): number {
  let [low, high] = [0, items.length - 1];
  while (low <= high) {
    const middle = (low + high) >>> 1;
    const order = compare(items[middle] as Item);
    if (order === 0) return middle;
    if (order < 0) low = middle + 1;
    else high = middle - 1;
  }
  return -1;
}
