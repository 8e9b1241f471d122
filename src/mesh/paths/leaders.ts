/**
 * Replaces the path record of a segment whose leader changes. Standbys are planned so that this moves only allowed
 * IPs, next hops and the tunnel address. The result forwards like a full plan. Its problems, route MTUs and published
 * values are those of the previous plan until the next full one.
 */
import { comparePrefixes, type Prefix } from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { Plan } from "../plan/plan.ts";
import { isRelayPrefix } from "../plan/relays.ts";
import { type ClaimEpochs, eligibleNodes } from "../topology/gateways.ts";
import type { Segment, Topology } from "../topology/topology.ts";
import { type PathChange, type PathRecord, pathOf, replacePaths } from "./table.ts";

/** The new leader of each segment whose leader changes. */
export type NewLeaders = ReadonlyMap<Segment, ReadyNode>;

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

/** Undefined if it takes a full plan, for example because a new leader has not been a standby. */
export function switchLeaders(plan: Plan, leaders: NewLeaders): PathChange | undefined {
  const records = [...leaders].flatMap(([segment, leader]) => withLeader(plan, segment, leader) ?? []);
  return plan.ready && records.length === leaders.size ? replacePaths(plan, records) : undefined;
}

function topClaimant(members: readonly ReadyNode[], claims: ClaimEpochs): ReadyNode | undefined {
  const epochOf = (node: ReadyNode) => Math.max(node.claimEpoch, claims.get(node.name) ?? 0);
  let best: ReadyNode | undefined;
  for (const node of eligibleNodes(members)) if (epochOf(node) > (best ? epochOf(best) : 0)) best = node;
  return best;
}

function withLeader(plan: Plan, segment: Segment, leader: ReadyNode): PathRecord | undefined {
  if (!segment.gateways.some(({ node }) => node === leader)) return undefined;
  const old = pathOf(plan, segment);
  const peers = segment.ends.length === 0 ? [] : moveAllowedIPs(old.peers, segment, leader, plan.topology);
  // Only a host with tunnels has chosen an endpoint for each gateway. Others use the announced one.
  const [announced] = leader.endpoints;
  const end = segment.ends.find(({ node }) => node === leader);
  const owner = {
    ...segment,
    leader,
    endpoint: end?.endpoint ?? (announced?.kind === "address" && !end?.relay ? announced : undefined),
    candidates: end?.candidates ?? [],
    announced: end?.announced,
    internalEndpoint: end?.internalEndpoint,
  };
  return peers && { ...old, owner, peers };
}

/**
 * The former leader keeps only its probe and relay addresses. Undefined if one of the two peers lacks its probe address, as it
 * does when an older object has its key.
 */
function moveAllowedIPs(
  peers: PathRecord["peers"],
  segment: Segment,
  leader: ReadyNode,
  { relays }: Topology,
) {
  const [from, to] = [segment.leader, leader].map((node) => {
    const probeAddress = segment.gateways.find((gateway) => gateway.node === node)?.probeAddress.text;
    const peer = peers.find(({ publicKey }) => publicKey === node.publicKey);
    const kept = peer?.allowedIPs.find(({ base }) => base.text === probeAddress);
    return peer && kept && { peer, kept };
  });
  if (from === undefined || to === undefined) return undefined;
  const stays = (prefix: Prefix) => prefix === from.kept || isRelayPrefix(relays, prefix);
  const moved = from.peer.allowedIPs.filter((prefix) => !stays(prefix));
  return peers.map((peer) => {
    if (peer === from.peer) return { ...peer, allowedIPs: peer.allowedIPs.filter(stays) };
    return peer === to.peer
      ? { ...peer, allowedIPs: [...peer.allowedIPs, ...moved].sort(comparePrefixes) }
      : peer;
  });
}
