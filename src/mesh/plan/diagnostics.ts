/**
 * Diagnostics that do not affect the planned state: exclusions, unresolved names and overlapping addresses.
 */

import {
  createPrefixIndex,
  hostPrefix,
  indexByPrefix,
  isHostPrefix,
  overlaps,
  type Prefix,
  type PrefixIndex,
  textsOf,
} from "../../ip/index.ts";
import { type Endpoint, formatEndpoint } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import { isOlder } from "../facts/seniority.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { MeshOptions, PlanInput, Resolve } from "../options.ts";
import { hostProblem, nodeProblem, type Problem, type ProblemReason, peerProblem } from "../problems.ts";
import { type Claim, describeClaim, type RouteOwner } from "../topology/claims.ts";
import { segmentName } from "../topology/segments.ts";
import type { Topology } from "../topology/topology.ts";
import type { Ownership } from "./ownership.ts";

/** Reports the segments that got no tunnel address. */
export function topologyProblems({ unnumbered, subnet }: Topology): Problem[] {
  return unnumbered.map((segment) =>
    optionProblem("subnet", "subnet-exhausted", `subnet ${subnet.text} has no address left for ${segment}`),
  );
}

/** Reports why this host is excluded from the mesh, and which of its settings cannot be applied. */
export function ownHostProblems(facts: MeshFacts, topology: Topology, input: PlanInput): Problem[] {
  return [
    exclusionProblem(facts, topology, input),
    ...unassignedInternalIPs(topology, input),
    refusedOption(facts, input),
    ...(input.own.lostGateways ?? []).map((name) =>
      nodeProblem(
        name,
        "gateway-lost-state",
        "its WireGuard port has closed; dropping the traffic through it",
      ),
    ),
  ].filter((problem) => problem !== undefined);
}

function exclusionProblem(
  facts: MeshFacts,
  topology: Topology,
  { hostname }: PlanInput,
): Problem | undefined {
  if (topology.own !== undefined) return undefined;
  const own = facts.nodes.find(({ name }) => name === hostname);
  if (own === undefined) return hostProblem(hostname, "host-unknown", `no Node object is named ${hostname}`);
  const segment = segmentName(own, topology.granularity);
  const cause = topology.unnumbered.includes(segment)
    ? `its segment ${segment} has no tunnel address`
    : (facts.problems.find(excludes(hostname))?.message ?? "its Node object is not ready");
  return hostProblem(hostname, "host-left-out", cause);
}

const EXCLUSION_REASONS: readonly ProblemReason[] = [
  "node-without-key",
  "node-without-pod-cidr",
  "node-without-endpoint",
  "node-stale",
  "duplicate-key",
];

function excludes(hostname: string): (problem: Problem) => boolean {
  return ({ object, reason }) =>
    object.kind === "Node" && object.name === hostname && EXCLUSION_REASONS.includes(reason);
}

function unassignedInternalIPs({ ownNode }: Topology, { hostname, own }: PlanInput): Problem[] {
  if (own.addresses === undefined) return [];
  const assigned = textsOf(own.addresses);
  const missing = (ownNode?.internalIPs ?? []).filter(({ address }) => !assigned.has(address.text));
  return missing.map(({ address }) => {
    return nodeProblem(
      hostname,
      "internal-ip-unassigned",
      `internal IP ${address.text} is not assigned to any interface of this host`,
    );
  });
}

function refusedOption({ mode }: MeshFacts, { options }: PlanInput): Problem | undefined {
  if (options.routeInternalIP || rulesFor(mode).allowsUnroutedInternalIPs) return undefined;
  const message =
    "internal IPs are still routed through the mesh, because Kilo agents in it send to them that way";
  return optionProblem("route-internal-ip", "option-refused", message);
}

function optionProblem(name: string, reason: ProblemReason, message: string): Problem {
  return { object: { kind: "Option", name }, reason, message };
}

export interface UnresolvedName {
  readonly name: string;
  readonly owner: RouteOwner;
  /** The segment whose leader may change once the name resolves. Only set in a mixed mesh. */
  readonly decidesLeaderOf?: string | undefined;
}

/** Returns the DNS endpoints that have no address: those of nodes in segment order, then those of Peers. */
export function unresolvedNames({ segments, peers, mode }: Topology, resolve: Resolve): UnresolvedName[] {
  const isUnresolved = (endpoint: Endpoint) =>
    endpoint.kind === "name" && (resolve(endpoint.name) ?? []).length === 0;
  const affectsElection = !rulesFor(mode).treatsNamesAsPublic;
  const ofNodes = segments.flatMap((segment) => {
    const decidesLeaderOf = affectsElection && segment.members.length > 1 ? segment.name : undefined;
    return segment.members.flatMap((node) => {
      const owner: RouteOwner = { kind: "Node", name: node.name };
      return node.endpoints
        .filter(isUnresolved)
        .map((endpoint) => ({ name: nameOf(endpoint), owner, decidesLeaderOf }));
    });
  });
  const ofPeers = peers.flatMap(({ name, facts }) => {
    const owner: RouteOwner = { kind: "Peer", name };
    const unresolved = facts.endpoint !== undefined && isUnresolved(facts.endpoint) ? [facts.endpoint] : [];
    return unresolved.map((endpoint) => ({ name: nameOf(endpoint), owner }));
  });
  return [...ofNodes, ...ofPeers];
}

export function nameProblems(names: readonly UnresolvedName[]): Problem[] {
  return names.map(({ name, owner, decidesLeaderOf }) => {
    const leader =
      decidesLeaderOf === undefined ? "" : `; the leader of ${decidesLeaderOf} may change once it does`;
    return {
      object: owner,
      reason: "name-unresolved",
      message: `endpoint ${name} does not resolve${leader}`,
    };
  });
}

function nameOf(endpoint: Endpoint): string {
  return endpoint.kind === "name" ? endpoint.name : endpoint.address.text;
}

/** A prefix that contains prefixes of other tunnels. All are kept, and the longest match wins. */
export interface NestedPrefix {
  readonly outer: Prefix;
  readonly outerOwner: RouteOwner;
  /** The first contained prefix, in `comparePrefixes` order. */
  readonly inner: Prefix;
  readonly innerOwner: RouteOwner;
  /** The number of contained prefixes. Listing each would let one wide Peer flood the output. */
  readonly count: number;
}

export function nestedPrefixes(claims: readonly Claim[]): NestedPrefix[] {
  const index = indexByPrefix(claims);
  const wide = claims.filter(({ prefix }) => !isHostPrefix(prefix));
  return wide.flatMap((outer) => {
    const inside = index
      .within(outer.prefix)
      .map(([, claim]) => claim)
      .filter((claim) => claim !== outer && claim.holder !== outer.holder);
    const [inner] = inside;
    if (inner === undefined) return [];
    return [
      {
        outer: outer.prefix,
        outerOwner: outer.owner,
        inner: inner.prefix,
        innerOwner: inner.owner,
        count: inside.length,
      },
    ];
  });
}

/** Reports allowed IPs that overlap the subnet or node addresses. Default routes are reported separately. */
export function peerOverlaps(claims: readonly Claim[], subnet: Prefix): Problem[] {
  const peers = claims.filter(({ owner, prefix }) => owner.kind === "Peer" && prefix.length > 0);
  if (peers.length === 0) return [];
  const nodes = indexByPrefix(claims.filter(({ owner }) => owner.kind === "Node"));
  const subnetIndex = createPrefixIndex([[subnet, `the subnet of tunnel addresses, ${subnet.text}`]]);
  return peers.flatMap(({ owner, prefix }) => {
    const inSubnet = overlapping(subnetIndex, prefix);
    const conflicts = [...inSubnet, ...overlapping(nodes, prefix).map(describeClaim)];
    const [first] = conflicts;
    if (first === undefined) return [];
    const more = conflicts.length > 1 ? ` and ${conflicts.length - 1} more` : "";
    return [
      peerProblem(owner.name, "peer-overlaps-mesh", `allowed IP ${prefix.text} overlaps ${first}${more}`),
    ];
  });
}

/**
 * Reports a subnet that overlaps pods, nodes or Services.
 * @param claims the claims of all nodes, including internal IPs that are not routed
 */
export function subnetOverlaps(
  claims: readonly Claim[],
  { claimOf }: Ownership,
  { subnet, serviceCIDRs }: MeshOptions,
): Problem[] {
  const overlapsSubnet = (claim: Claim) =>
    overlaps(claim.prefix, subnet) &&
    claim.kind !== "tunnel address" &&
    (claim.kind !== "allowed-location-ip" || claimOf(claim.prefix) === claim);
  const conflicts = [
    ...overlapping(indexByPrefix(claims.filter(overlapsSubnet)), subnet).map(describeClaim),
    ...overlapping(
      createPrefixIndex(serviceCIDRs.map((prefix) => [prefix, `service CIDR ${prefix.text}`])),
      subnet,
    ),
  ];
  const [first] = conflicts;
  if (first === undefined) return [];
  const more = conflicts.length > 1 ? ` and ${conflicts.length - 1} more` : "";
  const message = `subnet ${subnet.text} overlaps ${first}${more}`;
  return [optionProblem("subnet", "subnet-overlaps", message)];
}

/**
 * Reports the leaders whose endpoint is routed to another node's pods, because they are not older than that node.
 * @param claims the winning claims
 */
export function endpointsInPods({ segments }: Topology, claims: readonly Claim[]): Problem[] {
  const index = indexByPrefix(claims.filter(({ kind }) => kind === "pod CIDR"));
  return segments.flatMap(({ leader }) => {
    const [endpoint] = leader.endpoints;
    if (endpoint?.kind !== "address") return [];
    const { address } = endpoint;
    const claim = index.covering(hostPrefix(address))[0]?.[1];
    if (claim === undefined || claim.claimant === leader || isOlder(leader, claim.claimant)) return [];
    const message = `its endpoint ${address.text} cannot be reached: it lies inside ${describeClaim(claim)}`;
    return nodeProblem(leader.name, "duplicate-prefix", message);
  });
}

/** Reports every node that announces the same endpoint as another. */
export function sharedEndpoints({ segments }: Topology): Problem[] {
  const firstByEndpoint = new Map<string, string>();
  const shared = new Map<string, Problem>();
  const report = (name: string, endpoint: string, other: string) => {
    const message = `announces the same endpoint ${endpoint} as Node ${other}`;
    const key = `${name} ${endpoint}`;
    if (!shared.has(key)) shared.set(key, nodeProblem(name, "endpoint-shared", message));
  };
  for (const { name, endpoints, reportsNat, hasForcedEndpoint } of segments.flatMap(
    ({ members }) => members,
  )) {
    // Networks behind NAT may reuse an address, and other locations do not depend on it.
    if (reportsNat && !hasForcedEndpoint) continue;
    for (const endpoint of endpoints.map(formatEndpoint)) {
      const first = firstByEndpoint.get(endpoint);
      if (first === undefined) {
        firstByEndpoint.set(endpoint, name);
        continue;
      }
      report(first, endpoint, name);
      report(name, endpoint, first);
    }
  }
  return [...shared.values()];
}

/** The distinct values whose prefixes overlap `prefix`. */
function overlapping<Value>(index: PrefixIndex<Value>, prefix: Prefix): Value[] {
  const entries = [...index.covering(prefix), ...index.within(prefix)];
  return [...new Set(entries.map(([, value]) => value))];
}
