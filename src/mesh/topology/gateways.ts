/**
 * Selects the gateways of each segment: the leader, which forwards the segment's traffic, and the standbys that
 * can replace it. A gateway becomes the leader by a claim. Without claims, the election decides.
 */
import {
  type Address,
  addressAt,
  containsPrefix,
  familyBits,
  hostPrefix,
  indexPrefixes,
  type Prefix,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { compareAge } from "../facts/seniority.ts";
import { hashText } from "../hash.ts";
import type { Mode } from "../kilo-compatibility.ts";
import type { Resolve } from "../options.ts";
import { electLeader } from "./leader.ts";
import { compareNames } from "./order.ts";

/** Three gateways survive two failures. Each one adds a peer to the device of every remote gateway. */
const GATEWAYS_PER_SEGMENT = 3;

/** The epoch of each node's claim to lead its segment, by node name. */
export type ClaimEpochs = ReadonlyMap<string, number>;

export interface Gateway {
  readonly node: ReadyNode;
  /**
   * The node's own address in the subnet. Unlike the tunnel address it never moves, so it identifies the tunnels
   * of this node whether or not it leads.
   */
  readonly probeAddress: Address;
}

export interface GatewaySelection {
  /** The active gateway. */
  readonly leader: ReadyNode;
  /**
   * The winner of the election, which ignores claims and cordons. Static WireGuard files and older programs
   * expect this node, so it announces the tunnel address and serves the Peers that name no other gateway.
   */
  readonly elected: ReadyNode;
  /** Best first, including `leader` and `elected`. Empty if the segment has no standby. */
  readonly ranked: readonly ReadyNode[];
}

export interface SelectionInput {
  readonly mode: Mode;
  readonly resolve: Resolve;
  /** Whether all agents support failover. */
  readonly hasFailover?: boolean | undefined;
  /** Claims that arrived directly. They are merged with those on the Nodes. */
  readonly claims?: ClaimEpochs | undefined;
}

/**
 * @param members sorted by name, and not empty
 * @param duplicates see `findKeyDuplicates`
 */
export function selectGateways(
  members: readonly ReadyNode[],
  input: SelectionInput,
  duplicates?: ReadonlySet<ReadyNode>,
): GatewaySelection {
  const { mode, resolve, hasFailover, claims } = input;
  const elected = electLeader(members, mode, resolve);
  const eligible = hasFailover && members.length > 1 ? gatewayCandidates(members, elected, duplicates) : [];
  if (eligible.length < 2) return { leader: elected, elected, ranked: [] };

  // The first by name wins a tie, because a rank can differ between agents while a change spreads.
  const epochOf = (node: ReadyNode) => Math.max(node.claimEpoch, claims?.get(node.name) ?? 0);
  const claimant = eligible.reduce((best, node) => (epochOf(node) > epochOf(best) ? node : best));
  const leader = epochOf(claimant) > 0 ? claimant : elected;

  const ranked = new Set<ReadyNode>();
  while (ranked.size < Math.min(GATEWAYS_PER_SEGMENT, eligible.length)) {
    const rest = eligible.filter((node) => !ranked.has(node));
    const schedulable = rest.filter((node) => !node.isCordoned);
    ranked.add(electLeader(schedulable.length > 0 ? schedulable : rest, mode, resolve));
  }
  return { leader, elected, ranked: [...ranked.add(elected).add(leader)] };
}

/** The eligible members whose key no other object may use. A segment has standbys only if there are two. */
export function gatewayCandidates(
  members: readonly ReadyNode[],
  elected: ReadyNode,
  duplicates: ReadonlySet<ReadyNode> | undefined,
): ReadyNode[] {
  return eligibleNodes(members).filter((node) => node === elected || !duplicates?.has(node));
}

/**
 * The members whose claims count. A compromised node can claim, but cannot annotate itself, so the `leader`
 * annotation restricts them. A single annotation does not, because the location would have no standby.
 */
export function eligibleNodes(members: readonly ReadyNode[]): readonly ReadyNode[] {
  const able = members.filter(canBeGateway);
  const annotated = able.filter((node) => node.leader);
  return annotated.length > 1 ? annotated : able;
}

function canBeGateway(node: NodeFacts): boolean {
  return !node.cannotLead && node.endpoints.length > 0;
}

/** Bounds the arithmetic in an IPv6 subnet. */
const MAX_POSITION_BITS = 24;

/** Bounds the search if other objects have most of the subnet. */
const MAX_STEPS = 2 ** 15;

/**
 * Gives each node an address in the upper half of the subnet, away from the tunnel addresses, which count up
 * from the bottom. The position follows from the node's key, so it needs no annotation, and changes only if an
 * older node collides with it. Nodes for which the subnet has no address left are omitted.
 * @param taken the tunnel addresses
 * @param reserved the prefixes of nodes and Peers. Those that lie inside the subnet keep their addresses.
 */
export function assignProbeAddresses(
  nodes: readonly ReadyNode[],
  subnet: Prefix,
  taken: Iterable<Address>,
  reserved: readonly Prefix[] = [],
): ReadonlyMap<ReadyNode, Address> {
  const assigned = new Map<ReadyNode, Address>();
  const bits = Math.min(familyBits(subnet.family) - subnet.length, MAX_POSITION_BITS);
  if (nodes.length === 0 || bits < 2) return assigned;
  const first = 2 ** (bits - 1);
  // The last position may be the broadcast address.
  const count = first - 1;
  const used = new Set(Array.from(taken, ({ text }) => text));
  const inside = reserved.filter((prefix) => prefix.length > subnet.length && containsPrefix(subnet, prefix));
  const others = indexPrefixes(inside);
  // Steps of one would walk through a reserved prefix, and queue the nodes up behind it in order of age. An odd
  // step visits every position, and the golden ratio spreads the visits evenly.
  const stride = Math.floor(first * 0.618) | 1;
  for (const node of nodes.toSorted((a, b) => compareAge(a, b) || compareNames(a, b))) {
    const start = hashText(node.publicKey) % count;
    for (let step = 0; step < Math.min(first, MAX_STEPS) && !assigned.has(node); step++) {
      const position = (start + step * stride) % first;
      const address = position < count ? addressAt(subnet, first + position) : undefined;
      if (address === undefined || used.has(address.text)) continue;
      if (inside.length > 0 && others.covering(hostPrefix(address)).length > 0) continue;
      used.add(address.text);
      assigned.set(node, address);
    }
    if (!assigned.has(node)) break;
  }
  return assigned;
}
