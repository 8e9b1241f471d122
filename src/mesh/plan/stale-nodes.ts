/**
 * Keeps a way back for stale nodes. Their kernels still send to the API server through the mesh, so a host that
 * dropped their tunnels and routes would keep them from ever checking in again.
 *
 * They are added to a finished topology of the live nodes. So they change no election, tunnel address or owner,
 * and agents that drop them still agree with this one on everything else.
 */

import {
  type Address,
  addressAt,
  comparePrefixes,
  containsAddress,
  hostPrefix,
  indexPrefixes,
  type Prefix,
  type PrefixIndex,
  textsOf,
} from "../../ip/index.ts";
import type { DeviceConfig, PeerConfig, PublicKey } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { type Route, unreachableRoute } from "../host-state.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { POLICY_TABLE, STALE_METRIC } from "../names.ts";
import type { EndpointProgress, MeshOptions, PlanInput } from "../options.ts";
import type { Steps } from "../steps.ts";
import { endpointChooser } from "../topology/endpoint-candidates.ts";
import { EndpointSelector } from "../topology/endpoints.ts";
import { compareNames } from "../topology/order.ts";
import { relayLookup } from "../topology/relays.ts";
import type { CandidateRouting } from "../topology/routes.ts";
import { groupBySegment, neighbourhood } from "../topology/segments.ts";
import { remoteSegments, type Segment, type Topology } from "../topology/topology.ts";
import { isSegment, nodeClaims, type Ownership, resolveOwners } from "./ownership.ts";

/** A stale node that this host reaches through WireGuard, either its own or its leader's. */
export interface StaleNode {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** The internal IPs that it still owns. */
  readonly addresses: readonly Address[];
  /** A neighbour vouches for it, so it is still in the plan's topology. */
  readonly isMember: boolean;
  /** Another node leads its segment now, and it may not know. */
  readonly isReplacedLeader: boolean;
}

interface LiveMesh {
  readonly facts: MeshFacts;
  readonly options: MeshOptions;
  readonly topology: Topology;
  readonly ownership: Ownership;
}

export interface ExtendedMesh extends Pick<LiveMesh, "topology" | "ownership"> {
  readonly staleNodes: readonly StaleNode[];
  /** The names of the stale nodes that are not in the live topology. */
  readonly added: ReadonlySet<string>;
  /** The internal IPs of the added nodes that do not lead. Their routes are not for pods or Peers. */
  readonly followerIPs: readonly Prefix[];
}

/**
 * If no member of a segment is live, its last leader keeps its tunnel and all its addresses. Other stale nodes keep
 * only their internal IPs, and only for the traffic of hosts. A follower receives packets over the LAN, even after a
 * reboot. It would then answer pods by its default route, unencrypted.
 */
export function* withStaleNodes(mesh: LiveMesh, input: PlanInput): Steps<ExtendedMesh> {
  const { facts, options, topology: live } = mesh;
  if (facts.staleNodes.length === 0 || live.own === undefined || !rulesFor(facts.mode).keepsStaleNodes)
    return { topology: live, ownership: mesh.ownership, staleNodes: [], added: new Set(), followerIPs: [] };

  const kept = new KeptPrefixes(mesh);
  yield;
  const groups = groupBySegment(kept.nodes, live);
  const joined = live.segments.map((segment) => withFollowers(segment, groups.get(segment.name) ?? [], kept));
  for (const { name } of live.segments) groups.delete(name);
  const down = segmentsThatAreDown(groups, kept, live, input);
  const topology = { ...live, segments: [...joined, ...down], own: joined[live.segments.indexOf(live.own)] };

  yield;
  const added = new Set(kept.nodes.map(({ name }) => name));
  const claims = nodeClaims(topology).filter(({ owner, claimant, holder, kind, prefix }) => {
    if (!added.has(owner.name)) return true;
    const isLeader = isSegment(holder) && holder.leader === claimant;
    return kept.ownerOf(prefix) === claimant && (isLeader || kind === "internal IP");
  });
  yield;
  const ownership = yield* resolveOwners(topology, claims, options);
  const stale = new Set(facts.staleNodes.map(({ name }) => name));
  const staleNodes = remoteSegments(topology).flatMap((segment) =>
    segment.members
      .filter(({ name }) => stale.has(name))
      .map((node) => ({
        name: node.name,
        publicKey: node.publicKey,
        addresses: node.hosts
          .filter((host) => ownership.claimOf(host)?.holder === segment)
          .map(({ base }) => base),
        isMember: !added.has(node.name),
        isReplacedLeader: node !== segment.leader && (node.holdsTunnelAddress || epochOf(node, input) > 0),
      })),
  );
  const followerIPs = topology.segments.flatMap(({ members, leader }) =>
    members.flatMap((node) => (added.has(node.name) && node !== leader ? node.hosts : [])),
  );
  return { topology, ownership, staleNodes, added, followerIPs };
}

/**
 * Keeps a peer for each replaced leader. Until its agent learns of the new leader, it sends through its own tunnel,
 * and WireGuard accepts an address from only one peer. `Detour.usesOwnTunnel` decides which.
 */
export function withReplacedLeaders(
  device: DeviceConfig,
  { staleNodes }: ExtendedMesh,
  { own }: PlanInput,
): DeviceConfig {
  const replaced = staleNodes.filter(({ isReplacedLeader }) => isReplacedLeader);
  if (replaced.length === 0) return device;
  const moved = new Map(
    replaced
      .filter(({ name }) => own.detours?.get(name)?.usesOwnTunnel)
      .map(({ publicKey, addresses }) => [publicKey, addresses.map(hostPrefix)]),
  );
  const movedTexts = textsOf([...moved.values()].flat());
  const added = replaced
    .filter(({ isMember }) => !isMember)
    .map(({ publicKey }): PeerConfig => ({ publicKey, allowedIPs: [], persistentKeepalive: 0 }));
  const peers = [...device.peers, ...added].map((peer) => {
    const kept = peer.allowedIPs.filter(({ text }) => !movedTexts.has(text));
    return { ...peer, allowedIPs: [...kept, ...(moved.get(peer.publicKey) ?? [])].sort(comparePrefixes) };
  });
  return { ...device, peers: peers.sort((a, b) => (a.publicKey < b.publicKey ? -1 : 1)) };
}

/**
 * Tells the next agent which of the routed pod CIDRs belong to stale leaders, so that it does not take those for
 * live. A mark is a route to the CIDR's network address, which no pod has, so it affects no traffic.
 */
export function staleMarks({ ownership, added }: ExtendedMesh): Route[] {
  return (added.size === 0 ? [] : ownership.claims)
    .filter(({ kind, owner }) => kind === "pod CIDR" && added.has(owner.name))
    .map(({ prefix }) => unreachableRoute(hostPrefix(prefix.base), POLICY_TABLE, STALE_METRIC));
}

/** Pods reach a stale neighbour without encapsulation, because it may have lost its end of the IPIP link. */
export function withoutPodRules(routing: CandidateRouting, followerIPs: readonly Prefix[]): CandidateRouting {
  const stale = textsOf(followerIPs);
  const rules = routing.rules.filter(({ from, to }) => from === undefined || !stale.has(to.text));
  return { routes: routing.routes, rules };
}

/** The internal IPs that get no route for now: those of stale nodes with a detour, and of proxied API servers. */
export function detouredAddresses({ staleNodes, ownership }: ExtendedMesh, { own }: PlanInput): Prefix[] {
  const stale = staleNodes.filter(({ name }) => own.detours?.get(name)?.bypassesMesh);
  const servers = own.apiServerBypassesMesh ? (own.proxiedApiServers ?? []) : [];
  return [...stale.flatMap(({ addresses }) => addresses), ...servers]
    .map(hostPrefix)
    .filter((host) => ownership.claimOf(host)?.kind === "internal IP");
}

/** Appends the stale followers, so that live members win any choice made by order. */
function withFollowers(segment: Segment, stale: readonly ReadyNode[], kept: KeptPrefixes): Segment {
  const followers = stale.filter(
    (node) => node !== segment.leader && node.hosts.every((host) => kept.ownerOf(host) === node),
  );
  if (followers.length === 0) return segment;
  const allowedIPs = [...segment.allowedIPs, ...followers.flatMap(({ hosts }) => hosts)];
  return { ...segment, members: [...segment.members, ...followers], allowedIPs };
}

/**
 * The remote segments without a live member, as they last were. One in which no node shows that it has led is omitted.
 * If the leader's tunnel address is missing or taken, any free one serves as the next hop of its routes.
 */
function segmentsThatAreDown(
  groups: ReadonlyMap<string, readonly ReadyNode[]>,
  kept: KeptPrefixes,
  live: Topology,
  input: PlanInput,
): Segment[] {
  const drafts = [...groups].flatMap(([name, members]) => {
    const holder = members.find(
      (node) => node.tunnelAddress && kept.ownerOf(hostPrefix(node.tunnelAddress)) === node,
    );
    const hasLed = holder ?? members.find((node) => node.tunnelAddress || epochOf(node, input) > 0);
    if (hasLed === undefined) return [];
    const leader = members.reduce((a, b) => (epochOf(b, input) > epochOf(a, input) ? b : a), hasLed);
    if (neighbourhood(leader, live) === live.own?.neighbourhood) return [];
    const tunnelAddress = holder?.tunnelAddress ?? kept.nextFreeAddress();
    if (tunnelAddress === undefined) return [];
    const common = { name, neighbourhood: neighbourhood(leader, live), tunnelAddress, gateways: [] };
    return { ...common, members: [leader], leader, elected: leader };
  });
  const choose = lastEndpoints([...live.segments, ...drafts], live, input);
  return drafts.flatMap((draft) => {
    const { name, leader, tunnelAddress } = draft;
    const choice = choose(draft);
    // WireGuard's packets would take that address out of the mesh.
    if (choice.endpoint && kept.belongsToOtherNode(hostPrefix(choice.endpoint.address))) return [];
    kept.assign(hostPrefix(tunnelAddress), leader);
    const allowedIPs = [...leader.podCIDRs, ...leader.hosts, hostPrefix(tunnelAddress)];
    const segment = { ...draft, ...choice, allowedIPs, isUndiscovered: false };
    return withFollowers(segment, groups.get(name) ?? [], kept);
  });
}

/** Keeps the endpoint that last worked. Trying others would replan the mesh for as long as a dead Node exists. */
function lastEndpoints(
  segments: Parameters<typeof endpointChooser>[0],
  topology: Topology,
  { hostname, now, own, resolve }: PlanInput,
) {
  const published = [
    [...topology.publishedEndpoints].map(([publicKey, endpoint]) => ({ publicKey, endpoint })),
  ];
  const selector = new EndpointSelector({ ...own, ownKey: own.publicKey, published, resolve, now });
  const settled = { announced: undefined, isRecent: true, isSearching: false, skipped: new Set<string>() };
  const endpointProgress =
    own.endpointProgress &&
    new Map<PublicKey, EndpointProgress>(
      own.learned.map(({ publicKey, endpoint }) => [publicKey, { ...settled, answered: endpoint }]),
    );
  for (const [publicKey, progress] of own.endpointProgress ?? [])
    if (progress.relay)
      endpointProgress?.set(publicKey, { ...settled, answered: progress.answered, relay: progress.relay });
  return endpointChooser(segments, selector, {
    ...own,
    hostname,
    endpointProgress,
    relays: relayLookup(topology.relays, topology),
  });
}

function epochOf({ name, claimEpoch }: ReadyNode, { claims }: PlanInput): number {
  return Math.max(claimEpoch, claims?.get(name) ?? 0);
}

/** Bounds the search if a pod CIDR covers the subnet. */
const MAX_POSITION = 2 ** 15;

/**
 * Decides what the stale nodes outside the mesh may keep. Their annotations may be outdated, so every other object
 * comes first, and then the node that checked in last.
 */
class KeptPrefixes {
  /** The nodes whose key no other object has. */
  readonly nodes: ReadyNode[] = [];
  readonly #owners = new Map<string, ReadyNode>();
  readonly #ofOtherNodes: PrefixIndex<true>;
  readonly #inUse: PrefixIndex<true>;
  readonly #subnet: Prefix;
  #nextPosition = 1;

  constructor({ facts, topology, ownership }: LiveMesh) {
    const members = new Set(facts.readyNodes.map(({ name }) => name));
    const stale = facts.staleNodes.filter(({ name }) => !members.has(name));
    const names = new Set(stale.map(({ name }) => name));
    const others = facts.nodes.filter(({ name }) => !names.has(name));
    const ofOthers = others.flatMap(({ podCIDRs, hosts }) => [...podCIDRs, ...hosts]);
    this.#ofOtherNodes = indexPrefixes(ofOthers);
    this.#subnet = topology.subnet;
    this.#inUse = indexPrefixes([
      ...ofOthers,
      ...ownership.claims.map(({ prefix }) => prefix),
      ...addressesInUse(topology).map(hostPrefix),
    ]);

    const keys = new Set([...others, ...facts.peers].map(({ publicKey }) => publicKey));
    for (const node of stale.toSorted((a, b) => b.lastSeen - a.lastSeen || compareNames(a, b))) {
      if (keys.has(node.publicKey)) continue;
      keys.add(node.publicKey);
      this.nodes.push(node);
      const { podCIDRs, hosts, tunnelAddress } = node;
      const announced =
        tunnelAddress && containsAddress(topology.subnet, tunnelAddress) ? [tunnelAddress] : [];
      for (const prefix of [...podCIDRs, ...hosts, ...announced.map(hostPrefix)])
        if (this.#isFree(prefix)) this.assign(prefix, node);
    }
  }

  /** The lowest unused address in the subnet. The stale node has probably chosen the same tunnel address. */
  nextFreeAddress(): Address | undefined {
    while (this.#nextPosition < MAX_POSITION) {
      const address = addressAt(this.#subnet, this.#nextPosition++);
      if (address === undefined || this.#isFree(hostPrefix(address))) return address;
    }
    return undefined;
  }

  ownerOf({ text }: Prefix): ReadyNode | undefined {
    return this.#owners.get(text);
  }

  assign({ text }: Prefix, node: ReadyNode): void {
    this.#owners.set(text, node);
  }

  /** Whether the prefix is an internal IP of a node that is not stale, or lies inside the pod CIDR of one. */
  belongsToOtherNode(prefix: Prefix): boolean {
    return this.#ofOtherNodes.covering(prefix).length > 0;
  }

  #isFree(prefix: Prefix): boolean {
    const isInUse = this.belongsToOtherNode(prefix) || this.#inUse.within(prefix).length > 0;
    return !isInUse && !this.#owners.has(prefix.text);
  }
}

/** The endpoints and probe addresses of the live mesh. */
function addressesInUse({ segments, peers }: Topology): Address[] {
  const endpoints = [...segments, ...segments.flatMap(({ ends }) => ends), ...peers];
  return [
    ...endpoints.flatMap(({ endpoint }) => endpoint?.address ?? []),
    ...segments.flatMap(({ gateways }) => gateways.map(({ probeAddress }) => probeAddress)),
  ];
}
