/** Builds the cluster export: everything that a source cluster announces to the other members of a mesh. */
import {
  containsAddress,
  containsPrefix,
  createPrefixIndex,
  hostPrefix,
  overlaps,
  type Prefix,
} from "../../../ip/index.ts";
import { compareAge, compareBytes, FAILOVER_LEVEL, type Mode, rulesFor } from "../../../mesh/index.ts";
import type { PublicKey } from "../../../wireguard/index.ts";
import { reuseIfEqual } from "../memoize.ts";
import type { ExportSummary, NodeRoles, Problem, SegmentGateways } from "../model.ts";
import type { Member } from "../spec/parse.ts";
import { isRoaming } from "./endpoint.ts";
import {
  type ExportedSegment,
  ExportProblems,
  findSegments,
  liveFirst,
  type SourceSegment,
} from "./leaders.ts";
import { isAllowed, isProblem, permanentProblem, type SourceNode } from "./node.ts";
import { type ExportedStandby, exportStandbys, segmentGateways } from "./standbys.ts";

/**
 * Plain data that does not depend on any target and does not refer to Node objects or to the spec. It
 * survives `structuredClone`. JSON needs a replacer, because IPv6 addresses contain a bigint.
 */
export interface ClusterExport {
  /** Sorted by node name. Each becomes one Peer, and no prefix is in two of them. */
  readonly segments: readonly ExportedSegment[];
  /** Whether all of the cluster's agents support gateway failover. */
  readonly hasFailover: boolean;
  readonly standbys: readonly ExportedStandby[];
  readonly gateways: readonly SegmentGateways[];
  /** Networks that belong to no single node, such as the service CIDR. The anchor's Peer carries them. */
  readonly shared: readonly SharedNetwork[];
  readonly roamingKeys: readonly PublicKey[];
  readonly summary: ExportSummary;
  readonly warnings: readonly Problem[];
}

interface SharedNetwork {
  readonly prefix: Prefix;
  /** The network contains nodes, so it may also contain endpoints. */
  readonly isLan: boolean;
}

/** @param previous The member's last export. It, or its unchanged segments, are reused. */
export function buildExport(
  member: Member,
  unsortedNodes: readonly SourceNode[],
  mode: Mode,
  stale: ReadonlySet<string>,
  recorded: NodeRoles,
  previous?: ClusterExport,
): ClusterExport {
  const nodes = [...unsortedNodes].sort((a, b) => compareBytes(a.name, b.name));
  const problems = new ExportProblems();
  const hasFailover = nodes.every(
    ({ key, facts }) => facts.level >= FAILOVER_LEVEL || (isProblem(key) && key.reason === "NodeNoPublicKey"),
  );
  const found = findSegments(nodes, { mode, hasFailover }, stale, recorded, problems);
  const byAge = rulesFor(mode).prefersIncumbents
    ? found.toSorted((a, b) => compareAge(a.leader.facts, b.leader.facts))
    : found;
  const ordered = liveFirst(byAge, ({ leader }) => stale.has(leader.name));
  const previousSegments = new Map(previous?.segments.map((segment) => [segment.node, segment]));
  const segments = assignPrefixes(usableSegments(ordered, problems), member, problems)
    .map((segment) => reuseIfEqual(segment, previousSegments.get(segment.node)))
    .sort((a, b) => compareBytes(a.node, b.node));
  const previousStandbys = new Map(previous?.standbys.map((standby) => [standby.node, standby]));
  const standbys = exportStandbys(found, new Set(segments.map(({ node }) => node)), member).map((standby) =>
    reuseIfEqual(standby, previousStandbys.get(standby.node)),
  );
  // The shared networks stay in their segment when its leader changes.
  const anchor = found.find(({ gateways }) => gateways.some(({ name }) => name === recorded.anchor));
  const exported: ClusterExport = {
    segments,
    hasFailover,
    standbys,
    gateways: reuseIfEqual(segmentGateways(found, member), previous?.gateways),
    shared: sharedNetworks(member, nodes),
    roamingKeys: [...segments, ...standbys]
      .filter(({ endpoints }) => isRoaming(endpoints))
      .map(({ publicKey }) => publicKey),
    summary: {
      anchor: chooseAnchor(segments, stale, anchor?.leader.name ?? recorded.anchor),
      leaders: found.flatMap(({ location, leader }) =>
        location === undefined ? [] : { location, node: leader.name },
      ),
      skipped: problems.skipped(),
    },
    warnings: [
      ...member.warnings,
      ...nodes.flatMap(({ warnings }) => warnings),
      ...found.flatMap(({ warning }) => warning ?? []),
      ...problems.warnings,
    ],
  };
  return reuseIfEqual(exported, previous);
}

interface UsableSegment extends Pick<ExportedSegment, "node" | "publicKey" | "endpoints" | "tunnel"> {
  /** The members whose networks can be exported; at least one. */
  readonly members: readonly SourceNode[];
}

/** Drops segments whose leader has an invalid endpoint, or a tunnel address that an earlier one has. */
function usableSegments(segments: readonly SourceSegment[], problems: ExportProblems): UsableSegment[] {
  const tunnels = new Set<string>();
  return segments.flatMap(
    ({ leader: { name, key, endpoints: own }, members: all, tunnel: { address: tunnel } }) => {
      if (isProblem(key)) return [];
      // The message is that of kilo-clustermesh-operator.
      const endpoints = tunnels.has(tunnel.text)
        ? permanentProblem("WGIPDuplicate", `node ${name} has duplicate WireGuard IP`)
        : own;
      if (isProblem(endpoints)) {
        problems.skipSegment(name, all, endpoints);
        return [];
      }
      const members = all.filter(({ name, podProblem }) => !podProblem || problems.skip(name, podProblem));
      if (members.length === 0) return [];
      tunnels.add(tunnel.text);
      return { node: name, publicKey: key, endpoints, tunnel: hostPrefix(tunnel), members };
    },
  );
}

/** WireGuard routes a prefix to only one peer, so the first node that claims a prefix keeps it. */
function assignPrefixes(
  segments: readonly UsableSegment[],
  member: Member,
  { warnings }: ExportProblems,
): ExportedSegment[] {
  // Tunnel addresses are assigned first, because a segment is unreachable without its own.
  const owners = new Map(segments.map(({ tunnel, node }) => [tunnel.text, node]));
  const podCIDRs = createPrefixIndex(
    segments.flatMap(({ members }) =>
      members.flatMap((node) => node.pods.map((pod) => [pod, node] as const)),
    ),
  );
  const claim = (prefix: Prefix, { name: node, facts }: SourceNode) => {
    const { text } = prefix;
    const older = podCIDRs
      .covering(prefix)
      .find(([pod, other]) => pod.text !== text && compareAge(other.facts, facts) < 0);
    if (older !== undefined) {
      const message = `${text} of node "${node}" lies inside ${older[0].text} of node "${older[1].name}" and is ignored`;
      warnings.push({ reason: "DuplicateNetwork", message });
      return false;
    }
    const owner = owners.get(text);
    if (owner === undefined) owners.set(text, node);
    else if (owner !== node) {
      const message = `nodes "${owner}" and "${node}" both claim ${text}; it is routed to "${owner}"`;
      warnings.push({ reason: "DuplicateNetwork", message });
    }
    return owner === undefined;
  };
  return segments.map(({ node, publicKey, endpoints, tunnel, members }) => {
    const pods = members.flatMap((each) => each.pods.filter((pod) => claim(pod, each)));
    const addresses = members.flatMap((each) =>
      each.hosts.filter((host) => host.text !== tunnel.text && claim(host, each)),
    );
    const hosts = addresses.filter((address) => isAllowed(address, member));
    const undeclared = addresses.filter((address) => !isAllowed(address, member));
    if (!member.mesh.strictNetworks) return { node, publicKey, endpoints, tunnel, pods, hosts, undeclared };
    for (const { text } of undeclared) {
      const message = `node "${node}": ${text} is outside allowedNetworks, which strictNetworks forbids`;
      warnings.push({ reason: "AddressNotAllowed", message });
    }
    return { node, publicKey, endpoints, tunnel, pods, hosts, undeclared: [] };
  });
}

/**
 * The allowed networks that contain no pod CIDR or tunnel address, not even of a skipped node. A LAN is
 * shared although it contains nodes: their own addresses are the longer match.
 */
function sharedNetworks({ networks, tunnelPool }: Member, nodes: readonly SourceNode[]): SharedNetwork[] {
  return networks.flatMap((prefix) => {
    const contains = (inner: Prefix) => containsPrefix(prefix, inner);
    if (tunnelPool !== undefined && overlaps(prefix, tunnelPool)) return [];
    if (nodes.some(({ tunnel }) => !isProblem(tunnel) && containsAddress(prefix, tunnel.address))) return [];
    if (nodes.some(({ pods }) => pods.some(contains))) return [];
    return { prefix, isLan: nodes.some(({ hosts }) => hosts.some(contains)) };
  });
}

/** Keeps the recorded anchor while it is live. Otherwise prefers live nodes, then those with an endpoint. */
function chooseAnchor(
  segments: readonly ExportedSegment[],
  stale: ReadonlySet<string>,
  recorded: string | undefined,
): string | undefined {
  if (segments.some(({ node }) => node === recorded && !stale.has(node))) return recorded;
  const ranks = segments.map(
    ({ node, endpoints }) => (stale.has(node) ? 2 : 0) + (isRoaming(endpoints) ? 1 : 0),
  );
  return segments[ranks.indexOf(Math.min(...ranks))]?.node;
}
