/** Groups the nodes of a source cluster into segments, and finds the leader of each. */
import type { Address } from "../../../ip/index.ts";
import {
  compareBytes,
  compareSeniority,
  type Granularity,
  type Mode,
  rulesFor,
  segmentLeaders,
} from "../../../mesh/index.ts";
import type { PublicKey } from "../../../wireguard/index.ts";
import type { ExportSummary, NodeProblem, NodeRoles, Problem } from "../model.ts";
import { isProblem, permanentProblem, type SourceNode } from "./node.ts";

export interface SourceSegment {
  readonly location?: string | undefined;
  readonly members: readonly SourceNode[];
  /** The node whose Peer represents the segment. */
  readonly leader: SourceNode;
  readonly tunnel: Address;
  /** Set if `leader` is not the elected one. */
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
 * else any member that has a tunnel address.
 * @param nodes Sorted by name.
 * @returns The segments that have a usable leader, sorted by its name.
 */
export function findSegments(
  nodes: readonly SourceNode[],
  mode: Mode,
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
    if (!isProblem(elected.tunnel)) return { location, members, leader: elected, tunnel: elected.tunnel };

    const previous = recorded.leaders.findLast((each) => each.location === (location ?? ""))?.node;
    const rank = ({ name }: SourceNode) => (name === previous ? 0 : stale.has(name) ? 2 : 1);
    const [leader] = members.filter(({ tunnel }) => !isProblem(tunnel)).sort((a, b) => rank(a) - rank(b));
    if (leader === undefined || isProblem(leader.tunnel)) {
      problems.skipSegment(elected.name, members, elected.tunnel);
      return [];
    }
    const message = `location "${location ?? ""}": elected leader "${elected.name}" has no tunnel address yet; keeping node "${leader.name}"`;
    const warning: Problem = { reason: "LeaderNotAgreed", message };
    return { location, members, leader, tunnel: leader.tunnel, warning };
  });
  return segments.sort((a, b) => compareBytes(a.leader.name, b.leader.name));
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
