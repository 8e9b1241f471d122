/** Leader election. It is stateless, so every agent finds the same leader from the same Node objects. */
import { isPublic, isPublicForKilo } from "../../ip/index.ts";
import type { Endpoint } from "../../wireguard/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import { type Mode, rulesFor } from "../kilo-compatibility.ts";
import type { Resolve } from "../options.ts";
import { passOverDuplicates } from "./clones.ts";
import { groupBySegment, type SegmentRules } from "./segments.ts";

/**
 * Prefers nodes with the `leader` annotation, then nodes with a public endpoint, then the first by name.
 * Nodes with broken WireGuard or without an endpoint lead only if there is no alternative.
 * @param members sorted by name, and not empty
 */
export function electLeader(members: readonly ReadyNode[], mode: Mode, resolve: Resolve): ReadyNode {
  const healthy = prefer(members, (node) => !node.cannotLead);
  const candidates = prefer(healthy, (node) => node.endpoints.length > 0);
  const isPublicNode = (node: ReadyNode) => hasPublicEndpoint(node.endpoints, mode, resolve);
  const annotated = candidates.filter((node) => node.leader);
  const leader =
    annotated.find(isPublicNode) ?? annotated[0] ?? candidates.find(isPublicNode) ?? candidates[0];
  if (leader === undefined) throw new RangeError("cannot elect a leader of an empty segment");
  return leader;
}

/** Returns the matching nodes, or all nodes if none match. */
function prefer(nodes: readonly ReadyNode[], matches: (node: ReadyNode) => boolean): readonly ReadyNode[] {
  const matching = nodes.filter(matches);
  return matching.length > 0 ? matching : nodes;
}

export function hasPublicEndpoint(endpoints: readonly Endpoint[], mode: Mode, resolve: Resolve): boolean {
  const { knowsAllPrivateRanges, treatsNamesAsPublic } = rulesFor(mode);
  const isPublicAddress = knowsAllPrivateRanges ? isPublic : isPublicForKilo;
  return endpoints.some((endpoint) => {
    if (endpoint.kind === "address") return isPublicAddress(endpoint.address);
    if (treatsNamesAsPublic) return true;
    const address = resolve(endpoint.name)?.[0];
    return address !== undefined && isPublicAddress(address);
  });
}

/** A segment described by node names. */
export interface SegmentWithLeader {
  /** Undefined for a node that is a segment of its own. */
  readonly location?: string | undefined;
  /** Sorted. */
  readonly members: readonly string[];
  /** The winner of the election. */
  readonly leader: string;
  /** The winner if the stale members returned. */
  readonly leaderOfAll: string;
  /** The members that the agents choose gateways from. */
  readonly candidates: readonly ReadyNode[];
}

/**
 * Predicts the segments and leaders that a cluster's agents choose, for callers outside that cluster. Nodes
 * without a key and excluded clones are skipped. Stale nodes are members, but lead only if the whole segment is stale. DNS names
 * are not resolved, so in a mixed mesh the result can differ if an endpoint is a name.
 */
export function segmentLeaders(
  nodes: readonly NodeFacts[],
  rules: SegmentRules,
  stale: ReadonlySet<string>,
): SegmentWithLeader[] {
  const elect = (members: readonly ReadyNode[]) => electLeader(members, rules.mode, () => undefined);
  const isFresh = (node: NodeFacts) => !stale.has(node.name);
  const keyed = nodes.filter(hasKey);
  const level = keyed.reduce((lowest, node) => Math.min(lowest, node.level), Number.POSITIVE_INFINITY);
  const { admitted } = passOverDuplicates(keyed.filter(isFresh), [], { ...rules, level }, elect);
  const groups = groupBySegment([...admitted, ...keyed.filter((node) => !isFresh(node))], rules);
  return [...groups].map(([name, members]) => {
    const candidates = prefer(members, isFresh);
    const leader = elect(candidates);
    return {
      location: name.startsWith("location:") ? leader.location : undefined,
      members: members.map((node) => node.name),
      leader: leader.name,
      leaderOfAll: elect(members).name,
      candidates,
    };
  });
}

function hasKey(node: NodeFacts): node is ReadyNode {
  return node.publicKey !== undefined;
}
