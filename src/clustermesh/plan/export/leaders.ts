/** Groups the nodes of a source cluster into segments, and finds the leader of each. */
import type { InterfaceAddress, Prefix } from "../../../ip/index.ts";
import {
  compareBytes,
  compareSeniority,
  type Granularity,
  type Mode,
  rulesFor,
  type SegmentWithLeader,
  segmentLeaders,
  selectGateways,
} from "../../../mesh/index.ts";
import type { PublicKey } from "../../../wireguard/index.ts";
import type { ExportSummary, NodeProblem, NodeRoles, Problem } from "../model.ts";
import { isRoaming, type NodeEndpoints } from "./endpoint.ts";
import { isProblem, permanentProblem, type SourceNode } from "./node.ts";

export interface SourceSegment {
  readonly location?: string | undefined;
  readonly members: readonly SourceNode[];
  /** The node whose Peer represents the segment. */
  readonly leader: SourceNode;
  /** With the prefix length of the subnet. */
  readonly tunnel: InterfaceAddress;
  /** The leader and its standbys. Empty for a single node, and in a cluster without failover. */
  readonly gateways: readonly SourceNode[];
  /** See `SegmentGateways`. */
  readonly implied?: string | undefined;
  /** Set if the agents have not confirmed the election yet. */
  readonly warning?: Problem | undefined;
}

/** Collects the skipped nodes and the warnings of one export. */
export class ExportProblems {
  readonly warnings: Problem[] = [];
  readonly #skipped = new Map<string, NodeProblem>();

  /** Keeps only the first problem of each node. Returns false, for use in `filter`. */
  skip(node: string, problem: NodeProblem): false {
    if (!this.#skipped.has(node)) this.#skipped.set(node, problem);
    return false;
  }

  /** Skips all members of a segment whose leader is unusable. */
  skipSegment(leader: string, members: readonly SourceNode[], problem: NodeProblem): void {
    for (const { name, podProblem } of members) {
      const context = name === leader ? "" : `node "${name}" depends on leader "${leader}": `;
      this.skip(name, podProblem ?? { ...problem, message: context + problem.message });
    }
  }

  skipped(): ExportSummary["skipped"] {
    return [...this.#skipped]
      .sort(([a], [b]) => compareBytes(a, b))
      .map(([node, { reason, message, transient }]) => ({ node, reason, message, transient }));
  }
}

/**
 * Runs the same election as the cluster's agents, which confirm the result by publishing the leader's tunnel
 * address. Until they do, the tunnel of the previous leader is still up. So the recorded leader is kept, or
 * else any member that has a tunnel address. With failover, a claim takes precedence over all of that.
 * @param nodes Sorted by name.
 * @returns The segments that have a usable leader, sorted by its name.
 */
export function findSegments(
  nodes: readonly SourceNode[],
  { mode, hasFailover }: { readonly mode: Mode; readonly hasFailover: boolean },
  stale: ReadonlySet<string>,
  recorded: NodeRoles,
  problems: ExportProblems,
): SourceSegment[] {
  const granularity = majorityGranularity(nodes);
  const ordered = liveFirst(inKeyOrder(nodes, { granularity, mode }, stale), ({ name }) => stale.has(name));
  const eligible = eligibleNodes(ordered, granularity, problems);
  const byName = new Map(eligible.map((node) => [node.name, node]));
  const facts = eligible.map((node) => node.facts);
  const segments = segmentLeaders(facts, { granularity, mode }, stale).flatMap((segment) => {
    const { location } = segment;
    const members = segment.members.flatMap((name) => byName.get(name) ?? []);
    const elected = byName.get(segment.leader);
    if (elected === undefined) throw new RangeError(`cannot find the elected leader ${segment.leader}`);
    const previous = () => recorded.leaders.findLast((each) => each.location === (location ?? ""))?.node;
    const holder = (isProblem(elected.tunnel) && fallbackHolder(members, previous(), stale)) || elected;
    if (isProblem(holder.tunnel)) {
      problems.skipSegment(elected.name, members, holder.tunnel);
      return [];
    }
    const message = `location "${location ?? ""}": elected leader "${elected.name}" has no tunnel address yet; keeping node "${holder.name}"`;
    const warning: Problem | undefined =
      holder === elected ? undefined : { reason: "LeaderNotAgreed", message };
    const found = { location, members, leader: holder, tunnel: holder.tunnel, gateways: [], warning };
    return hasFailover && members.length > 1 ? withGateways(found, segment, mode, byName) : found;
  });
  return segments.sort((a, b) => compareBytes(a.leader.name, b.leader.name));
}

function fallbackHolder(
  members: readonly SourceNode[],
  previous: string | undefined,
  stale: ReadonlySet<string>,
): SourceNode | undefined {
  const rank = ({ name }: SourceNode) => (name === previous ? 0 : stale.has(name) ? 2 : 1);
  return members.filter(({ tunnel }) => !isProblem(tunnel)).sort((a, b) => rank(a) - rank(b))[0];
}

/** Replaces the segment's leader, which announces the tunnel address, with the gateway that has the top claim. */
function withGateways(
  segment: SourceSegment,
  { candidates, leaderOfAll }: SegmentWithLeader,
  mode: Mode,
  byName: ReadonlyMap<string, SourceNode>,
): SourceSegment {
  const holder = segment.leader;
  const selection = selectGateways(candidates, { mode, resolve: () => undefined, hasFailover: true });
  const claimant = selection.leader.claimEpoch > 0 ? byName.get(selection.leader.name) : undefined;
  const isHolderGone = !candidates.some(({ name }) => name === holder.name);
  const leader = claimant && (isHolderGone || isWorthFollowing(claimant, holder)) ? claimant : holder;
  const ranked = selection.ranked.flatMap(({ name }) => byName.get(name) ?? []);
  // The agents notice at other moments than the controller that a node went stale or returned.
  const isUndisputed = [selection.elected.name, leaderOfAll].every((name) => name === holder.name);
  return {
    ...segment,
    leader,
    gateways: ranked.includes(leader) ? ranked : [...ranked, leader],
    implied: isUndisputed ? holder.name : undefined,
    warning: leader === claimant ? undefined : segment.warning,
  };
}

/** A cordoned node keeps serving its Peers. That is better than a leader that other clusters cannot dial. */
function isWorthFollowing(claimant: SourceNode, holder: SourceNode): boolean {
  if (isProblem(claimant.endpoints)) return false;
  const hasEndpoint = ({ endpoints }: SourceNode) => !isProblem(endpoints) && !isRoaming(endpoints);
  return hasEndpoint(claimant) || !(holder.facts.isCordoned && hasEndpoint(holder));
}

/**
 * Moves stale items to the end, so that live nodes win duplicate claims. A dead node's annotations may be
 * outdated: Kilo reassigns its tunnel address, for example.
 */
export function liveFirst<Item>(items: readonly Item[], isStale: (item: Item) => boolean): readonly Item[] {
  return items.some(isStale) ? [...items.filter((item) => !isStale(item)), ...items.filter(isStale)] : items;
}

/** As the agents do, gives a duplicate key to a leader before a follower, and then to the incumbent. */
function inKeyOrder(
  nodes: readonly SourceNode[],
  rules: { readonly granularity: Granularity; readonly mode: Mode },
  stale: ReadonlySet<string>,
): readonly SourceNode[] {
  const keys = nodes.flatMap(({ facts }) => facts.publicKey ?? []);
  if (!rulesFor(rules.mode).prefersIncumbents || new Set(keys).size === keys.length) return nodes;
  const elected = segmentLeaders(
    nodes.map(({ facts }) => facts),
    rules,
    stale,
  );
  const leaders = new Set(elected.map(({ leader }) => leader));
  const rank = ({ name }: SourceNode) => (leaders.has(name) ? 0 : 1);
  return nodes.toSorted((a, b) => rank(a) - rank(b) || compareSeniority(a.facts, b.facts));
}

/** Ties go to `location`, Kilo's default, and then to `cross`. */
function majorityGranularity(nodes: readonly SourceNode[]): Granularity {
  const votes = (granularity: Granularity) =>
    nodes.filter(({ facts }) => facts.granularity === granularity).length;
  const granularities: Granularity[] = ["location", "cross", "full"];
  return granularities.reduce((best, each) => (votes(each) > votes(best) ? each : best));
}

/** The nodes that have a pod CIDR and a valid key. If two have the same key, the first one keeps it. */
function eligibleNodes(
  nodes: readonly SourceNode[],
  granularity: Granularity,
  problems: ExportProblems,
): SourceNode[] {
  const keyOwners = new Map<PublicKey, string>();
  return nodes.filter(({ name, facts, podProblem, key, tunnel }) => {
    if (podProblem !== undefined && facts.podCIDRs.length === 0) return problems.skip(name, podProblem);
    if (isProblem(key)) {
      const isOwnSegment = granularity !== "location" || facts.internalIPs.length === 0;
      return problems.skip(name, podProblem ?? (isOwnSegment && isProblem(tunnel) ? tunnel : key));
    }
    const owner = keyOwners.get(key);
    if (owner !== undefined) {
      const message = `node "${name}" has the same key as node "${owner}"`;
      return problems.skip(name, permanentProblem("DuplicateKey", message));
    }
    keyOwners.set(key, name);
    return true;
  });
}

/** A segment as other clusters see it. */
export interface ExportedSegment {
  /** The name of the leader. */
  readonly node: string;
  readonly publicKey: PublicKey;
  readonly endpoints: NodeEndpoints;
  readonly tunnel: Prefix;
  readonly pods: readonly Prefix[];
  /** Node addresses inside `allowedNetworks`. */
  readonly hosts: readonly Prefix[];
  /** Node addresses outside `allowedNetworks`. Each is checked for conflicts with other clusters. */
  readonly undeclared: readonly Prefix[];
  /** See `ExportedStandby`. */
  readonly standbyOf?: { readonly node: string; readonly tunnel: Prefix } | undefined;
}
