/**
 * Summarizes a cluster as a target: the addresses and keys it uses itself, and the endpoints it can reach.
 */
import {
  createPrefixIndex,
  type Family,
  hostPrefix,
  isPublic,
  mergePrefixes,
  type Prefix,
  type PrefixIndex,
  parseAddress,
  parseInterfaceAddress,
} from "../../../ip/index.ts";
import {
  ANNOTATIONS,
  agentLevel,
  annotationsOf,
  FAILOVER_LEVEL,
  type NodeObject,
  offersPause,
} from "../../../mesh/index.ts";
import {
  formatEndpoint,
  type PublicKey,
  parsePort,
  parsePublicKey,
  type SocketEndpoint,
  socketEndpoint,
} from "../../../wireguard/index.ts";
import { addressesOf, endpointsOf, isRoaming } from "../export/endpoint.ts";
import { MAX_ANNOTATION_LENGTH } from "../export/node-limits.ts";
import type { ClusterView } from "../model.ts";
import { podCIDRsOf } from "../spec/identity.ts";

/** The parts of a `ClusterView` that restrict its Peers, apart from the nodes. */
export type TargetRestrictions = Omit<ClusterView, "nodes" | "stale">;

export interface TargetSummary extends TargetRestrictions {
  /** The address families with which its nodes reach other clusters, in order of preference. */
  readonly families: readonly Family[];
  /** Whether all of its agents know the Peers of standbys. Older ones would report their idle tunnels. */
  readonly hasFailover: boolean;
  /** Whether it may have standbys, which probe the segments of other clusters. */
  readonly needsWitnesses: boolean;
  /** Whether any of its agents would pause its check-ins, and so needs the controller's consent. */
  readonly offersPause: boolean;
  /** Host prefixes of its nodes and its API server. */
  readonly hosts: ReadonlySet<string>;
  /** The pod CIDRs of its nodes, merged. */
  readonly pods: readonly Prefix[];
  /** An index of `hosts` and `pods`. */
  readonly prefixes: PrefixIndex<undefined>;
  readonly nodeKeys: ReadonlySet<string>;
  /** Whether a roaming node could initiate a handshake with it. Assumed for a cluster without nodes. */
  readonly hasEndpoint: boolean;
  /** The endpoints from which its nodes receive the traffic of roaming nodes. */
  readonly discovered: ReadonlyMap<PublicKey, SocketEndpoint>;
}

/** One node's contribution to a `TargetSummary`. */
interface TargetNode {
  readonly hosts: readonly Prefix[];
  readonly pods: readonly Prefix[];
  /** Not validated. */
  readonly key: string;
  readonly families: readonly Family[];
  readonly hasEndpoint: boolean;
  readonly hasFailover: boolean;
  readonly sharesLeader: boolean;
  readonly offersPause: boolean;
}

export function parseTargetNode(node: NodeObject): TargetNode {
  const annotations = annotationsOf(node);
  const internal = addressesOf(node, "InternalIP");
  const external = addressesOf(node, "ExternalIP");
  const announced = parseInterfaceAddress(annotations[ANNOTATIONS.internalIP] ?? "")?.address;
  const tunnel = parseInterfaceAddress(annotations[ANNOTATIONS.wireguardIP] ?? "")?.address;
  const addresses = [...internal, ...external, announced, tunnel].flatMap((address) => address ?? []);
  const endpoints = endpointsOf(node, 0);
  const outbound = external.length > 0 ? external : internal;
  return {
    hosts: [...new Map(addresses.map((address) => [address.text, hostPrefix(address)])).values()],
    pods: podCIDRsOf(node),
    key: (annotations[ANNOTATIONS.key] ?? "").trim(),
    families: [...new Set(outbound.map(({ family }) => family))],
    hasEndpoint:
      typeof endpoints !== "string" && (!isRoaming(endpoints) || endpoints.announced !== undefined),
    hasFailover: agentLevel(node) >= FAILOVER_LEVEL,
    sharesLeader: annotations[ANNOTATIONS.granularity] === "location",
    offersPause: offersPause(node),
  };
}

export function summarizeTarget(
  nodes: readonly TargetNode[],
  restrictions: TargetRestrictions,
  discovered: TargetSummary["discovered"],
): TargetSummary {
  const addresses = [...nodes.flatMap((node) => node.hosts), ...restrictions.apiServer.map(hostPrefix)];
  const hosts = new Map(addresses.map((host) => [host.text, host]));
  const pods = mergePrefixes(nodes.flatMap((node) => node.pods));
  const agents = nodes.filter(({ key }) => key !== "");
  const hasFailover = agents.length > 0 && agents.every((node) => node.hasFailover);
  return {
    ...restrictions,
    hasFailover,
    needsWitnesses: hasFailover && agents.filter(({ sharesLeader }) => sharesLeader).length > 1,
    offersPause: agents.some((node) => node.offersPause),
    families: preferredFamilies(nodes),
    hosts: new Set(hosts.keys()),
    pods,
    prefixes: createPrefixIndex([...pods, ...hosts.values()].map((prefix) => [prefix, undefined])),
    nodeKeys: new Set(nodes.flatMap(({ key }) => (parsePublicKey(key) === undefined ? [] : key))),
    hasEndpoint: nodes.length === 0 || nodes.some((node) => node.hasEndpoint),
    discovered,
  };
}

/** Prefers IPv4 unless fewer than half of the nodes have it. Assumes both if no node has an address. */
function preferredFamilies(nodes: readonly TargetNode[]): Family[] {
  const total = nodes.filter(({ families }) => families.length > 0).length;
  if (total === 0) return [4, 6];
  const count = (family: Family) => nodes.filter(({ families }) => families.includes(family)).length;
  const order: Family[] = count(4) * 2 >= total ? [4, 6] : [6, 4];
  return order.filter((family) => count(family) > 0);
}

interface DiscoveredEndpoint {
  readonly key: PublicKey;
  readonly endpoint: SocketEndpoint;
}

/** The public endpoints that a node's `discovered-endpoints` annotation reports for roaming nodes. */
export function discoveredBy(node: NodeObject, roamingKeys: ReadonlySet<PublicKey>): DiscoveredEndpoint[] {
  return jsonEntries(annotationsOf(node)[ANNOTATIONS.discoveredEndpoints]).flatMap(([key, value]) => {
    const endpoint = roamingKeys.has(key as PublicKey) ? parsePublicEndpoint(value) : undefined;
    return endpoint === undefined ? [] : { key: key as PublicKey, endpoint };
  });
}

/**
 * Picks the endpoint that most nodes report for each key, so that one node that is wrong or uses another path
 * cannot move it. Ties go to the endpoint that sorts first.
 */
export function electDiscoveredEndpoints(
  reports: readonly (readonly DiscoveredEndpoint[])[],
): TargetSummary["discovered"] {
  const votes = new Map<PublicKey, Map<string, { readonly endpoint: SocketEndpoint; count: number }>>();
  for (const { key, endpoint } of reports.flat()) {
    const counts = votes.get(key) ?? new Map();
    const text = formatEndpoint(endpoint);
    counts.set(text, { endpoint, count: (counts.get(text)?.count ?? 0) + 1 });
    votes.set(key, counts);
  }
  return new Map(
    [...votes].flatMap(([key, counts]) => {
      const [winner] = [...counts].sort(([a, { count: m }], [b, { count: n }]) => n - m || (a < b ? -1 : 1));
      return winner === undefined ? [] : [[key, winner[1].endpoint] as const];
    }),
  );
}

function jsonEntries(text: string | undefined): [string, unknown][] {
  if (text === undefined || text.length < 3 || text.length > MAX_ANNOTATION_LENGTH) return [];
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? Object.entries(value) : [];
  } catch {
    return [];
  }
}

function parsePublicEndpoint(value: unknown): SocketEndpoint | undefined {
  if (typeof value !== "object" || value === null) return undefined;
  const { IP, Port } = value as { IP?: unknown; Port?: unknown };
  const address = typeof IP === "string" ? parseAddress(IP) : undefined;
  const port = parsePort(String(Port));
  if (address === undefined || port === undefined || !isPublic(address)) return undefined;
  return socketEndpoint(address, port);
}
