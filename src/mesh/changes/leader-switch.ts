/**
 * Changes the leaders in a finished plan, without planning the mesh again. Standbys are planned so that this
 * moves only allowed IPs, next hops and the tunnel address. The result forwards like a full plan. Its problems,
 * route MTUs and published values are those of the previous plan until the next reconcile.
 */
import { comparePrefixes, interfaceAddress } from "../../ip/index.ts";
import type { DeviceConfig, PeerSetting } from "../../wireguard/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { HostChanges } from "../host-changes.ts";
import type { LinkState, Route } from "../host-state.ts";
import type { Plan } from "../plan/plan.ts";
import { type ClaimEpochs, eligibleNodes } from "../topology/gateways.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import { addressKey, diffHost, isEmptyChange } from "./diff.ts";

/** The new leader of each segment whose leader changes. */
export type NewLeaders = ReadonlyMap<Segment, ReadyNode>;

export interface LeaderSwitch {
  readonly plan: Plan;
  /** For a new leader of this host's segment. Apply them in order. They involve neither WireGuard nor nftables. */
  readonly routing: readonly HostChanges[];
  /** For new leaders of other segments. Independent of `routing`. */
  readonly device: HostChanges | undefined;
}

const NO_CHANGES: HostChanges = { setRoutes: [], removeRoutes: [], addRules: [], removeRules: [] };

/** The leaders that a full plan with these claims would change. Undefined restores the elected nodes. */
export function newLeaders({ segments }: Topology, claims: ClaimEpochs | undefined): NewLeaders {
  const leaders = new Map<Segment, ReadyNode>();
  for (const segment of segments) {
    if (segment.gateways.length === 0) continue;
    const leader = (claims && topClaimant(segment.members, claims)) ?? segment.elected;
    if (leader !== segment.leader) leaders.set(segment, leader);
  }
  return leaders;
}

function topClaimant(members: readonly ReadyNode[], claims: ClaimEpochs): ReadyNode | undefined {
  let best: ReadyNode | undefined;
  let bestEpoch = 0;
  for (const node of eligibleNodes(members)) {
    const epoch = Math.max(node.claimEpoch, claims.get(node.name) ?? 0);
    if (epoch <= bestEpoch) continue;
    best = node;
    bestEpoch = epoch;
  }
  return best;
}

/** Undefined if it takes a full plan, for example because a new leader has not been a standby. */
export function switchLeaders(plan: Plan, leaders: NewLeaders): LeaderSwitch | undefined {
  const { state, handover } = plan;
  const areStandbys = [...leaders].every(([{ gateways }, leader]) =>
    gateways.some(({ node }) => node === leader),
  );
  if (state.mesh === undefined || !areStandbys) return undefined;
  const remote = moveAllowedIPs(state.mesh.device, plan.topology, leaders);
  const ownLeader = plan.topology.own && leaders.get(plan.topology.own);
  if (remote === undefined || (ownLeader && handover === undefined)) return undefined;

  const routes = (ownLeader && handover?.routesFor(ownLeader)) ?? state.routes;
  const addresses = (ownLeader && handover?.addressesFor(ownLeader)) ?? state.mesh.addresses;
  const topology = withLeaders(plan.topology, leaders);
  const mesh = { ...state.mesh, addresses, device: remote.device };
  return {
    plan: patched(plan, { topology, leader: topology.leader, state: { ...state, mesh, routes } }),
    routing: ownLeader ? reroute(state.routes, routes, state.mesh, mesh) : [],
    device: remote.moves.length === 0 ? undefined : { ...NO_CHANGES, device: { peers: remote.moves } },
  };
}

/** A spread would compute `nested`. */
function patched(plan: Plan, fields: Partial<Plan>): Plan {
  return Object.assign(Object.create(Object.prototype, Object.getOwnPropertyDescriptors(plan)), fields);
}

function withLeaders(topology: Topology, leaders: NewLeaders): Topology {
  const segments = topology.segments.map((segment) => {
    const leader = leaders.get(segment);
    return leader === undefined ? segment : withLeader(segment, leader);
  });
  const own = topology.own && segments[topology.segments.indexOf(topology.own)];
  const leader = own !== undefined && own.leader === topology.ownNode;
  const wireguardIP = leader ? interfaceAddress(own.tunnelAddress, topology.subnet.length) : undefined;
  return { ...topology, segments, own, leader, wireguardIP };
}

/** Only a host with tunnels has chosen an endpoint for each gateway. Others use the announced one. */
function withLeader(segment: Segment, leader: ReadyNode): Segment {
  const [announced] = leader.endpoints;
  const end = segment.ends.find(({ node }) => node === leader);
  return {
    ...segment,
    leader,
    endpoint: end?.endpoint ?? (announced?.kind === "address" ? announced : undefined),
    candidates: end?.candidates ?? [],
    announced: end?.announced,
    internalEndpoint: end?.internalEndpoint,
  };
}

/**
 * Adding a prefix to one peer takes it from the other, so it has an owner at every moment. Undefined if one of
 * the peers is missing, as it is when an older object has its key.
 */
function moveAllowedIPs(device: DeviceConfig, topology: Topology, leaders: NewLeaders) {
  const moves: PeerSetting[] = [];
  const remote = [...leaders].filter(([segment]) => segment !== topology.own && segment.ends.length > 0);
  if (remote.length === 0) return { device, moves };
  const peers = [...device.peers];
  for (const [segment, leader] of remote) {
    const [from, to] = [segment.leader, leader].map((node) => {
      const probeAddress = segment.gateways.find((gateway) => gateway.node === node)?.probeAddress.text;
      const index = peers.findIndex(({ publicKey }) => publicKey === node.publicKey);
      const peer = peers[index];
      const kept = peer?.allowedIPs.find(({ base }) => base.text === probeAddress);
      return peer && kept && { index, peer, kept };
    });
    if (from === undefined || to === undefined) return undefined;
    const moved = from.peer.allowedIPs.filter((prefix) => prefix !== from.kept);
    const allowedIPs = [...to.peer.allowedIPs, ...moved].sort(comparePrefixes);
    peers[from.index] = { ...from.peer, allowedIPs: [from.kept] };
    peers[to.index] = { ...to.peer, allowedIPs };
    moves.push({ kind: "update", publicKey: leader.publicKey, allowedIPs, onlyAdds: true });
  }
  return { device: { ...device, peers }, moves };
}

/** Each route is replaced in place, and the tunnel address outlasts the routes that use it. */
function reroute(
  before: readonly Route[],
  after: readonly Route[],
  from: LinkState,
  to: LinkState,
): HostChanges[] {
  const { replaced, rest } = compareRoutes(before, after);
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
function compareRoutes(before: readonly Route[], after: readonly Route[]) {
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
