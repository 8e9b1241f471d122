/** Chooses what to probe from a plan. Only paths that the plan expects to work are chosen. Pure. */
import {
  type Address,
  addressAt,
  containsAddress,
  createPrefixIndex,
  hostPrefix,
  isLocal,
  isPublic,
} from "../../ip/index.ts";
import type { Plan, Topology } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import { standbyPeers } from "../wireguard/standby-peers.ts";
import { isPodAddress, type ProbeTarget, singleAddress, tunnelProbe } from "./addressing.ts";
import { forwardedTargets, type HopTargets, hopTargets, routeTo } from "./local-targets.ts";

export interface ProbeTargets {
  /** For a round on request. */
  readonly targets: readonly ProbeTarget[];
  /** The nodes that the samples leave out. */
  readonly omitted: number;
  /** The remaining fields are for the continuous checks, which cover each address family. */
  readonly hops: readonly HopTargets[];
  readonly forwarded: readonly ProbeTarget[];
  /** The tunnels that are checked even while they are idle. */
  readonly sampledTunnels: readonly PublicKey[];
  readonly sampledPeers: readonly PublicKey[];
  /** The Peers that have an endpoint and use this host, each with an address to probe if there is a suitable one. */
  readonly peers: ReadonlyMap<PublicKey, Address | undefined>;
}

export interface ProbingHost {
  /** The addresses on all of the host's links. */
  readonly addresses: readonly Address[];
  /** The link with the internal IP, and its MTU. */
  readonly privateLink: string | undefined;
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
  hops: [],
  forwarded: [],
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
  const context = {
    plan,
    addresses: host.addresses,
    ownNode,
    privateLink: host.privateLink,
    localMtu: Math.min(mtu, host.privateMtu ?? mtu),
  };
  const outward = sampled.map((segment) =>
    leader ? tunnel(plan, mtu, segment) : forwardedTargets(context, segment),
  );
  const hops = nextHops.map((node) => hopTargets(context, node));
  const peers = peerAddresses(plan);
  return {
    // A round has one result for each kind of path and node, and probes only like pods or nodes send.
    targets: [
      ...outward.flatMap(([first]) => first ?? []),
      ...hops.flatMap(([first]) =>
        first?.direct.path === "direct"
          ? [first.direct, ...(first.carrier?.source ? [first.carrier] : [])]
          : [],
      ),
    ],
    hops: hops.flat(),
    // A remote leader may route an internal IP outside the mesh, and would then reply unencrypted.
    forwarded: leader ? [] : outward.flat().filter(({ source }) => source && isPodAddress(ownNode, source)),
    sampledTunnels: leader ? sampled.map((segment) => segment.leader.publicKey) : [],
    sampledPeers: sample([...peers.keys()], MAX_PEERS, segments.indexOf(own)),
    peers,
    omitted: remote.length - sampled.length + Math.max(0, neighbours.length - MAX_NEIGHBOURS),
  };
}

/**
 * Takes evenly spaced items, starting at an offset that differs between nodes. Together the nodes cover every
 * item, and each node repeats its own choice, so that a finding does not come and go.
 */
export function sample<T>(items: readonly T[], count: number, offset: number): readonly T[] {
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

function tunnel(plan: Plan, mtu: number, { leader, tunnelAddress }: Segment): ProbeTarget[] {
  const yields = plan.topology.hostname > leader.name;
  const routeMtu = routeTo(plan, hostPrefix(tunnelAddress))?.mtu;
  return [{ ...tunnelProbe(plan.topology, tunnelAddress), node: leader.name, mtu: routeMtu ?? mtu, yields }];
}

/** The address at which a tunnel is probed. */
export function tunnelAddress(
  { probes, topology }: { readonly probes: ProbeTargets; readonly topology: Topology },
  key: PublicKey,
): Address | undefined {
  return (
    probes.peers.get(key) ?? topology.segments.find(({ leader }) => leader.publicKey === key)?.tunnelAddress
  );
}

/**
 * The address need not answer, because WireGuard acknowledges any packet with a keepalive. It is one of the
 * Peer's single addresses, or else the first of a private network, so that no third party is pinged.
 */
function peerAddresses({ topology, state }: Plan): Map<PublicKey, Address | undefined> {
  const standby = standbyPeers(topology).all;
  const fixed = new Set(
    topology.peers.flatMap(({ facts }) =>
      facts.endpoint && !standby.has(facts.publicKey) ? facts.publicKey : [],
    ),
  );
  const all = fixed.size === 0 ? [] : (state.mesh?.device.peers ?? []);
  const owners = createPrefixIndex(
    all.flatMap(({ publicKey, allowedIPs }) => allowedIPs.map((prefix) => [prefix, publicKey] as const)),
  );
  const addressOf = (peer: (typeof all)[number]) =>
    singleAddress(peer, topology) ??
    peer.allowedIPs
      .flatMap((prefix) => (prefix.length >= MIN_PRIVATE_LENGTH && addressAt(prefix, 1)) || [])
      .find(
        (to) => !isPublic(to) && !isLocal(to) && owners.covering(hostPrefix(to))[0]?.[1] === peer.publicKey,
      );
  return new Map(
    all.filter(({ publicKey }) => fixed.has(publicKey)).map((peer) => [peer.publicKey, addressOf(peer)]),
  );
}
