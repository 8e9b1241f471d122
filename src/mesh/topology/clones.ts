/**
 * Keeps clones from becoming leaders. A clone is a node with the key of an incumbent, usually because it was
 * started from a copy of that node's disk. WireGuard sends a key's traffic to whoever used the key last, so
 * a clone that leads would take the incumbent's traffic. As a follower it never uses the key. The same goes for
 * a node with a neighbour's address.
 */
import { createPrefixIndex, isLocal } from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { compareAge, compareSeniority, compareTenure, isOlder } from "../facts/seniority.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { ProblemObject } from "../problems.ts";
import { compareNames } from "./order.ts";
import { groupBySegment, type SegmentRules } from "./segments.ts";

/** From this level on, all agents pass over a duplicate in the election. Before, a clone's agent has to stay out. */
const DUPLICATES_FOLLOW_LEVEL = 2;

interface Clone {
  /** The owner of the key. */
  readonly incumbent: ProblemObject;
  /** Whether its segment has another leader once the clone counts as unable to lead. */
  readonly canFollow: boolean;
}

/** Receives the members of one segment, sorted by name. */
type Election = (members: readonly ReadyNode[]) => ReadyNode;

export interface Admission {
  /** The nodes that stay in the mesh. A duplicate among them is marked `cannotLead` if all agents agree on that. */
  readonly admitted: readonly ReadyNode[];
  /** Maps each of the other nodes to the owner of its key. */
  readonly excluded: ReadonlyMap<ReadyNode, ProblemObject>;
}

/**
 * Keeps clones, and nodes with a neighbour's address, out of the election.
 * @param rules with the level that all agents support
 */
export function passOverDuplicates(
  nodes: readonly ReadyNode[],
  peers: readonly ReadyPeer[],
  rules: SegmentRules & { readonly level: number },
  elect: Election,
): Admission {
  const excluded = new Map<ReadyNode, ProblemObject>();
  if (!rulesFor(rules.mode).prefersIncumbents) return { admitted: nodes, excluded };
  const canDemote = rules.level >= DUPLICATES_FOLLOW_LEVEL;
  const demoted = findAddressDuplicates(canDemote ? nodes : [], rules);
  const candidates = nodes.map((node) => (demoted.has(node) ? { ...node, cannotLead: true } : node));
  const clones = findClones(candidates, peers, rules, elect);
  const admitted = candidates.flatMap((node) => {
    const clone = clones.get(node);
    if (clone === undefined) return node;
    if (clone.canFollow && canDemote) return { ...node, cannotLead: true };
    excluded.set(node, clone.incumbent);
    return [];
  });
  return { admitted, excluded };
}

/**
 * Returns the clones that would win the election of their segment.
 *
 * A clone that is the only member with a tunnel address is not returned. It already leads, and older agents
 * keep electing it, so `resolveOwners` decides whether it gets tunnels.
 */
function findClones(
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
  const [firstNodes, firstPeers] = [seniorByKey(nodes), seniorByKey(contendingPeers(nodes, peers))];
  const incumbents = new Map<ReadyNode, ProblemObject>();
  for (const node of nodes) {
    const first = firstNodes.get(node.publicKey) ?? node;
    const peer = firstPeers.get(node.publicKey);
    if (peer !== undefined && isOlder(peer, first)) incumbents.set(node, { kind: "Peer", name: peer.name });
    else if (compareTenure(first, node) < 0) incumbents.set(node, { kind: "Node", name: first.name });
  }
  return incumbents;
}

/**
 * The nodes that must not be standbys, because another object may use their key. A tie excludes both nodes,
 * since either may win an election.
 */
export function findKeyDuplicates(nodes: readonly ReadyNode[], peers: readonly ReadyPeer[]): Set<ReadyNode> {
  const duplicates = new Set(findIncumbents(nodes, peers).keys());
  const seniors = seniorByKey(nodes);
  for (const node of nodes) {
    const senior = seniors.get(node.publicKey) ?? node;
    if (senior !== node && (node.holdsTunnelAddress || compareTenure(senior, node) === 0))
      duplicates.add(senior).add(node);
  }
  return duplicates;
}

/**
 * The Peers that can be the incumbent of their key. An old Peer may have been edited just now, so it never takes
 * the key of a node that has a tunnel address.
 */
export function contendingPeers(nodes: readonly ReadyNode[], peers: readonly ReadyPeer[]): ReadyPeer[] {
  if (peers.length === 0) return [];
  const inUse = new Set(nodes.flatMap((node) => (node.holdsTunnelAddress ? node.publicKey : [])));
  return peers.filter(({ publicKey }) => !inUse.has(publicKey));
}

/**
 * Finds the nodes with an internal IP or a pod CIDR that an older member of their segment has. As a leader, such
 * a node would deliver that member's packets to itself, or be a next hop that the member cannot use.
 */
function findAddressDuplicates(nodes: readonly ReadyNode[], rules: SegmentRules): Set<ReadyNode> {
  const duplicates = new Set<ReadyNode>();
  const prefixesOf = ({ podCIDRs, hosts }: ReadyNode) => [
    ...podCIDRs,
    ...hosts.filter(({ base }) => !isLocal(base)),
  ];
  for (const members of groupBySegment(nodes, rules).values()) {
    if (members.length === 1) continue;
    // Keeps only the oldest owner of each prefix, so that thousands of copies of one address stay cheap.
    const oldest = new Map(
      members
        .toSorted((a, b) => compareAge(b, a))
        .flatMap((node) => prefixesOf(node).map((prefix) => [prefix.text, [prefix, node] as const] as const)),
    );
    const owners = createPrefixIndex([...oldest.values()]);
    for (const node of members) {
      const covering = prefixesOf(node).flatMap((prefix) => owners.covering(prefix));
      if (covering.some(([, owner]) => isOlder(owner, node))) duplicates.add(node);
    }
  }
  return duplicates;
}

function seniorByKey<Owner extends ReadyNode | ReadyPeer>(owners: readonly Owner[]): Map<PublicKey, Owner> {
  const byKey = new Map<PublicKey, Owner>();
  for (const owner of owners) {
    const other = byKey.get(owner.publicKey);
    if (other === undefined || compareSeniority(owner, other) < 0) byKey.set(owner.publicKey, owner);
  }
  return byKey;
}
