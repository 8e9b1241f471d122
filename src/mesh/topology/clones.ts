/**
 * Keeps clones from becoming leaders. A clone is a node with the key of an incumbent, usually because it was
 * started from a copy of that node's disk. WireGuard sends a key's traffic to whoever used the key last, so
 * a clone that leads would take the incumbent's traffic. As a follower it never uses the key.
 */
import type { PublicKey } from "../../wireguard/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { compareSeniority, compareTenure, isOlder } from "../facts/seniority.ts";
import type { ProblemObject } from "../problems.ts";
import { compareNames } from "./order.ts";
import { groupBySegment, type SegmentRules } from "./segments.ts";

export interface Clone {
  /** The owner of the key. */
  readonly incumbent: ProblemObject;
  /** Whether its segment has another leader once the clone counts as unable to lead. */
  readonly canFollow: boolean;
}

/** Receives the members of one segment, sorted by name. */
type Election = (members: readonly ReadyNode[]) => ReadyNode;

/**
 * Returns the clones that would win the election of their segment.
 *
 * A clone that is the only member with a tunnel address is not returned. It already leads, and older agents
 * keep electing it, so `resolveOwners` decides whether it gets tunnels.
 */
export function findClones(
  nodes: readonly ReadyNode[],
  peers: readonly ReadyPeer[],
  rules: SegmentRules,
  elect: Election,
): Map<ReadyNode, Clone> {
  const clones = new Map<ReadyNode, Clone>();
  const incumbents = findIncumbents(nodes, peers);
  if (incumbents.size === 0) return clones;
  for (const members of groupBySegment(nodes, rules).values()) {
    const holders = members.filter((node) => node.holdsTunnelAddress);
    const acting = holders.length === 1 ? holders[0] : undefined;
    const eligible = members.filter((node) => node === acting || !incumbents.has(node));
    const leader = eligible.length === 0 ? undefined : elect(eligible);
    const wins = (node: ReadyNode) => !leader || elect([node, leader].sort(compareNames)) === node;
    for (const node of members) {
      const incumbent = incumbents.get(node);
      if (incumbent === undefined || node === acting || !wins(node)) continue;
      clones.set(node, { incumbent, canFollow: !wins({ ...node, cannotLead: true }) });
    }
  }
  return clones;
}

/** Maps each node whose key belongs to an incumbent to that object. Names alone make no incumbent. */
export function findIncumbents(
  nodes: readonly ReadyNode[],
  peers: readonly ReadyPeer[],
): Map<ReadyNode, ProblemObject> {
  const [firstNodes, firstPeers] = [seniorByKey(nodes), seniorByKey(peers)];
  const incumbents = new Map<ReadyNode, ProblemObject>();
  for (const node of nodes) {
    const first = firstNodes.get(node.publicKey) ?? node;
    const peer = firstPeers.get(node.publicKey);
    if (peer !== undefined && isOlder(peer, first)) incumbents.set(node, { kind: "Peer", name: peer.name });
    else if (compareTenure(first, node) < 0) incumbents.set(node, { kind: "Node", name: first.name });
  }
  return incumbents;
}

function seniorByKey<Owner extends ReadyNode | ReadyPeer>(owners: readonly Owner[]): Map<PublicKey, Owner> {
  const byKey = new Map<PublicKey, Owner>();
  for (const owner of owners) {
    const other = byKey.get(owner.publicKey);
    if (other === undefined || compareSeniority(owner, other) < 0) byKey.set(owner.publicKey, owner);
  }
  return byKey;
}
