/** Chooses what to probe from a plan. Only paths that the plan expects to work are chosen. Pure. */
import {
  type Address,
  addressAt,
  containsAddress,
  createPrefixIndex,
  type Family,
  familyBits,
  hostPrefix,
  isLocal,
  isPublic,
  type Prefix,
} from "../../ip/index.ts";
import { MAIN_TABLE, type Plan, type Route, type Topology } from "../../mesh/index.ts";
import type { ProbePath } from "../../status/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";

export interface Probe {
  readonly path: ProbePath;
  readonly address: Address;
  readonly source?: Address | undefined;
  /** The planned next hop. The probe is not sent if the host would choose another. */
  readonly gateway?: Address | undefined;
}

export interface ProbeTarget extends Probe {
  readonly node: string;
  readonly via?: string | undefined;
  /** The largest packet that the path should carry. */
  readonly mtu: number;
  /** Whether to let the other end of the tunnel send first. True at exactly one end. */
  readonly yields?: boolean | undefined;
}

export interface ProbeTargets {
  /** For a round on request. */
  readonly targets: readonly ProbeTarget[];
  /** The nodes that the samples leave out. */
  readonly omitted: number;
  /** For the continuous checks: the paths that start in the location's network, in each address family. */
  readonly local: readonly ProbeTarget[];
  /** The tunnels that are checked even while they are idle. */
  readonly sampledTunnels: readonly PublicKey[];
  readonly sampledPeers: readonly PublicKey[];
  /** The Peers that have an endpoint, each with an address to probe if there is a suitable one. */
  readonly peers: ReadonlyMap<PublicKey, Address | undefined>;
}

export interface ProbingHost {
  /** The addresses on all of the host's links. */
  readonly addresses: readonly Address[];
  /** The MTU of the link with the internal IP. */
  readonly privateMtu: number | undefined;
}

/** Sample sizes. Followers need few remote leaders, because they only test that their own leader forwards. */
const MAX_TUNNELS = 32;
const MAX_NEIGHBOURS = 8;
const MAX_FORWARDED = 4;
const MAX_PEERS = 16;

/** The largest private network is fc00::/7. */
const MIN_PRIVATE_LENGTH = 7;

export const NO_TARGETS: ProbeTargets = {
  targets: [],
  omitted: 0,
  local: [],
  sampledTunnels: [],
  sampledPeers: [],
  peers: new Map(),
};

type Segment = Topology["segments"][number];
type Member = Segment["leader"];

export function probeTargets(plan: Plan, host: ProbingHost): ProbeTargets {
  const { own, ownNode, segments, leader } = plan.topology;
  const mtu = plan.state.mesh?.mtu;
  if (own === undefined || ownNode === undefined || mtu === undefined) return NO_TARGETS;
  const near = segments.filter(({ neighbourhood }) => neighbourhood === own.neighbourhood);
  const members = near.flatMap((segment) => segment.members);
  const position = members.indexOf(ownNode);
  const neighbours = members.filter((node) => node !== own.leader && isNeighbour(ownNode, node));
  const nextHops = [
    ...(isNeighbour(ownNode, own.leader) ? [own.leader] : []),
    ...sample(neighbours, MAX_NEIGHBOURS, position),
  ];
  const remote = leader ? configuredSegments(plan) : segments.filter((segment) => segment !== own);
  const sampled = sample(
    remote,
    leader ? MAX_TUNNELS : MAX_FORWARDED,
    segments.indexOf(own) + (leader ? 0 : position),
  );
  const context = { plan, host, ownNode, mtu, localMtu: Math.min(mtu, host.privateMtu ?? mtu) };
  const outward = sampled.flatMap((segment) =>
    leader ? tunnel(context, segment) : forwarded(context, segment),
  );
  const hops = nextHops.map((node) =>
    sharedAddresses(ownNode, node).map((to) => inLocation(context, node, to)),
  );
  const inLocationTargets = hops.flat(2);
  const peers = peerAddresses(plan);
  return {
    // A round has one result for each kind of path and node.
    targets: [...outward, ...hops.flatMap(([first = []]) => first)],
    local: [
      // A remote leader may route an internal IP outside the mesh, and would then reply unencrypted.
      ...outward.filter(
        ({ path, source }) => path === "forwarded" && source && isPodAddress(ownNode, source),
      ),
      ...inLocationTargets,
      ...toOwnLeader(context, inLocationTargets),
    ],
    sampledTunnels: leader ? sampled.map((segment) => segment.leader.publicKey) : [],
    sampledPeers: sample([...peers.keys()], MAX_PEERS, segments.indexOf(own)),
    peers,
    omitted: remote.length - sampled.length + Math.max(0, neighbours.length - MAX_NEIGHBOURS),
  };
}

interface Context {
  readonly plan: Plan;
  readonly host: ProbingHost;
  readonly ownNode: Member;
  /** The MTU of the WireGuard link and of pods. */
  readonly mtu: number;
  /** The same, but limited by the location's own link. */
  readonly localMtu: number;
}

/**
 * Takes evenly spaced items, starting at an offset that differs between nodes. Together the nodes cover every
 * item, and each node repeats its own choice, so that a finding does not come and go.
 */
function sample<T>(items: readonly T[], count: number, offset: number): readonly T[] {
  if (items.length <= count) return items;
  const indexes = Array.from({ length: count }, (_, i) => offset + Math.floor((i * items.length) / count));
  return indexes.flatMap((index) => items[index % items.length] ?? []);
}

/** Like the planner, skips a node that has one of this node's addresses, including this node itself. */
function isNeighbour(own: Member, { internalIPs }: Member): boolean {
  const isOwn = ({ text }: Address) => own.internalIPs.some(({ address }) => address.text === text);
  return internalIPs.length > 0 && !internalIPs.some(({ address }) => isOwn(address));
}

/** The segments whose tunnel address is in the allowed IPs of their WireGuard peer. */
function configuredSegments({ topology, state }: Plan): Segment[] {
  const peers = new Map(state.mesh?.device.peers.map((peer) => [peer.publicKey, peer.allowedIPs]));
  return topology.segments.filter(({ leader, tunnelAddress }) =>
    peers.get(leader.publicKey)?.some((prefix) => containsAddress(prefix, tunnelAddress)),
  );
}

function tunnel({ plan, mtu }: Context, { leader, tunnelAddress }: Segment): ProbeTarget[] {
  const yields = plan.topology.hostname > leader.name;
  const routeMtu = routeTo(plan, hostPrefix(tunnelAddress))?.mtu;
  return [{ ...tunnelProbe(plan.topology, tunnelAddress), node: leader.name, mtu: routeMtu ?? mtu, yields }];
}

export function tunnelProbe({ wireguardIP }: Topology, address: Address): Probe {
  const source = wireguardIP?.address.family === address.family ? wireguardIP.address : undefined;
  return { path: "tunnel", address, source };
}

/**
 * The address need not answer, because WireGuard acknowledges any packet with a keepalive. It is one of the
 * Peer's single addresses, or else the first of a private network, so that no third party is pinged.
 */
function peerAddresses({ topology, state }: Plan): Map<PublicKey, Address | undefined> {
  const fixed = new Set(topology.peers.flatMap(({ facts }) => (facts.endpoint ? facts.publicKey : [])));
  const all = fixed.size === 0 ? [] : (state.mesh?.device.peers ?? []);
  const owners = createPrefixIndex(
    all.flatMap(({ publicKey, allowedIPs }) => allowedIPs.map((prefix) => [prefix, publicKey] as const)),
  );
  const addressOf = ({ publicKey, allowedIPs }: (typeof all)[number]) =>
    allowedIPs.find(({ family, length }) => length === familyBits(family))?.base ??
    allowedIPs
      .flatMap((prefix) => (prefix.length >= MIN_PRIVATE_LENGTH && addressAt(prefix, 1)) || [])
      .find((to) => !isPublic(to) && !isLocal(to) && owners.covering(hostPrefix(to))[0]?.[1] === publicKey);
  return new Map(
    all.filter(({ publicKey }) => fixed.has(publicKey)).map((peer) => [peer.publicKey, addressOf(peer)]),
  );
}

/**
 * The source must be an address that the remote leader routes back here. One in the pod CIDR, such as the
 * bridge's, is best, because firewalls then treat the probe like a pod's packet. A forced internal IP may
 * belong to a router, so the host may have no such address.
 */
function forwarded(context: Context, { leader, tunnelAddress }: Segment): ProbeTarget[] {
  const { plan, host, ownNode, localMtu } = context;
  const route = routeTo(plan, hostPrefix(tunnelAddress));
  const source =
    podAddress(context, tunnelAddress.family) ??
    host.addresses.find(
      ({ family, text }) =>
        family === tunnelAddress.family && ownNode.internalIPs.some(({ address }) => address.text === text),
    );
  if (route === undefined || source === undefined) return [];
  const mtu = route.link === "tunnel" ? (plan.state.tunnel?.mtu ?? localMtu) : localMtu;
  const via = plan.topology.own?.leader.name;
  const yields = via !== undefined && via > leader.name;
  const { gateway } = route;
  return [
    { path: "forwarded", node: leader.name, via, address: tunnelAddress, source, gateway, mtu, yields },
  ];
}

/** A follower without a pod address can still test its leader as a next hop, at the leader's tunnel address. */
function toOwnLeader({ plan, localMtu }: Context, others: readonly ProbeTarget[]): ProbeTarget[] {
  const { own } = plan.topology;
  if (own === undefined) return [];
  const { leader, tunnelAddress: address } = own;
  const [direct, carrier] = others.filter(
    (each) => each.node === leader.name && each.address.family === address.family,
  );
  if (direct === undefined || carrier !== undefined) return [];
  const route = routeTo(plan, hostPrefix(address));
  if (route?.link !== "private") return [];
  return [{ path: "pod", node: leader.name, address, gateway: route.gateway, mtu: localMtu }];
}

/** A neighbour's internal IPs in the families that this node has too, IPv4 first. */
function sharedAddresses(own: Member, { internalIPs }: Member): Address[] {
  return internalIPs
    .map(({ address }) => address)
    .filter(({ family }) => own.internalIPs.some(({ address }) => address.family === family))
    .sort((a, b) => a.family - b.family);
}

/** A direct probe, and one that travels like a pod's packet. */
function inLocation(context: Context, node: Member, address: Address): ProbeTarget[] {
  const { plan, localMtu } = context;
  const direct: ProbeTarget = { path: "direct", node: node.name, address, mtu: localMtu };

  const podCIDR = node.podCIDRs.find(({ family }) => family === address.family);
  const route = podCIDR && routeTo(plan, podCIDR);
  // With another CNI's overlay, there is no such route, or its gateway is not the internal IP.
  if (podCIDR === undefined || route?.gateway?.text !== address.text) return [direct];
  if (route.link !== "tunnel") {
    // The other node may have no pod address yet, but the request and the reply both carry this one.
    const source = podAddress(context, address.family);
    return source === undefined ? [direct] : [direct, { ...direct, path: "pod", source }];
  }
  // Each IPIP link has the first address of its pod CIDR.
  const link = plan.state.tunnel;
  const source = link?.addresses[0]?.address;
  const remoteLink = addressAt(podCIDR, 1);
  if (link === undefined || source === undefined || remoteLink === undefined) return [direct];
  return [
    direct,
    { path: "ipip", node: node.name, address: remoteLink, source, gateway: address, mtu: link.mtu },
  ];
}

/** The host's own address in its pod CIDR. The bridge gets one with the first pod. */
function podAddress({ host, ownNode }: Context, family: Family): Address | undefined {
  return host.addresses.find((address) => address.family === family && isPodAddress(ownNode, address));
}

function isPodAddress({ podCIDRs }: Member, address: Address): boolean {
  return podCIDRs.some((pods) => containsAddress(pods, address));
}

function routeTo({ state }: Plan, { text }: Prefix): Route | undefined {
  return state.routes.find(
    ({ kind, table, destination }) => destination.text === text && kind === "unicast" && table === MAIN_TABLE,
  );
}
