/**
 * Resolves and reports prefixes that lie inside a prefix of another object. The longest match wins, unless
 * that would give a newcomer a part of a pod CIDR, or give a new node an address of a Peer's network.
 */
import { indexByPrefix, isCatchAll, isHostPrefix, type Prefix } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { ReadyPeer } from "../facts/readiness.ts";
import { compareSeniority, compareTenure, isOlder } from "../facts/seniority.ts";
import type { MeshOptions } from "../options.ts";
import type { Problem } from "../problems.ts";
import { type Claim, describeClaim, lostClaimProblem } from "../topology/claims.ts";
import type { Topology } from "../topology/topology.ts";
import { isLeftToCni, type Vicinity, vicinityOf } from "./vicinity.ts";

/** One wide prefix may contain thousands of others, and each report can become an Event. */
const MAX_REPORTS_PER_PREFIX = 10;

export interface Nesting {
  /** Maps each claim that is ignored to the one that contains it. */
  readonly displaced: ReadonlyMap<Claim, Claim>;
  /** Maps each claim that is kept to the kept claims of other objects inside it, if there are any. */
  readonly nested: ReadonlyMap<Claim, readonly Claim[]>;
  readonly problems: readonly Problem[];
}

/**
 * @param claims with distinct prefixes
 * @param protectsIncumbents if false, all claims are kept and only reported
 */
export function resolveNesting(claims: readonly Claim[], protectsIncumbents: boolean): Nesting {
  const displaced = new Map<Claim, Claim>();
  const problems: Problem[] = [];
  const widestFirst = [...claimsInside(claims)].sort(([a], [b]) => a.prefix.length - b.prefix.length);
  for (const [outer, inside] of protectsIncumbents ? widestFirst : []) {
    if (displaced.has(outer)) continue;
    for (const inner of intruders(outer, inside)) {
      if (displaced.has(inner)) continue;
      displaced.set(inner, outer);
      problems.push(lostClaimProblem(inner, `lies inside ${describeClaim(outer)}`));
    }
  }
  const nested = new Map<Claim, Claim[]>();
  for (const [outer, inside] of widestFirst) {
    const kept = displaced.has(outer) ? [] : inside.filter((inner) => !displaced.has(inner));
    if (kept.length > 0) nested.set(outer, kept);
    const newest = kept
      .filter((inner) => isWorthReporting(outer, inner))
      .sort((a, b) => compareSeniority(b.claimant, a.claimant));
    problems.push(...newest.slice(0, MAX_REPORTS_PER_PREFIX).map((inner) => nestedProblem(outer, inner)));
  }
  return { displaced, nested, problems };
}

/**
 * Maps each claim to the claims inside it. Default routes are never installed. The prefixes of one object do not
 * conflict, except for an allowed-location-ip inside the node's own pod CIDR.
 */
function claimsInside(claims: readonly Claim[]): Map<Claim, Claim[]> {
  const wide = claims.filter(({ prefix }) => prefix.length > 0 && !isHostPrefix(prefix));
  const index = indexByPrefix(wide);
  const inside = new Map<Claim, Claim[]>();
  for (const inner of claims) {
    for (const [, outer] of index.covering(inner.prefix)) {
      const isRangeInPods = inner.kind === "allowed-location-ip" && outer.kind === "pod CIDR";
      if (outer.claimant === inner.claimant && !isRangeInPods) continue;
      const others = inside.get(outer);
      if (others === undefined) inside.set(outer, [inner]);
      else others.push(inner);
    }
  }
  return inside;
}

function intruders(outer: Claim, inside: readonly Claim[]): readonly Claim[] {
  const isNewer = ({ claimant }: Claim) => isOlder(outer.claimant, claimant);
  if (outer.kind === "pod CIDR") {
    return inside.filter((inner) => {
      if (inner.kind === "internal IP") return compareTenure(outer.claimant, inner.claimant) <= 0;
      if (inner.kind === "allowed-location-ip") return !isOlder(inner.claimant, outer.claimant);
      return inner.kind !== "tunnel address" && isNewer(inner);
    });
  }
  if (outer.kind !== "allowed IP" || isCatchAll(outer.prefix)) return [];
  // A network that contains other addresses of the cluster, or is wider than the node's own, is a deliberate
  // supernet, such as that of a VPC. It must keep working after all of its nodes have been replaced.
  const isWider = ({ claimant, prefix }: Claim) =>
    "internalIPs" in claimant &&
    claimant.internalIPs.some(
      ({ address, length }) => address.text === prefix.base.text && length > outer.prefix.length,
    );
  const ofNodes = inside.filter(({ kind }) => kind !== "allowed IP" && kind !== "allowed-location-ip");
  return ofNodes.every((inner) => inner.kind === "internal IP" && isNewer(inner) && !isWider(inner))
    ? ofNodes
    : [];
}

function isWorthReporting(outer: Claim, inner: Claim): boolean {
  // `peerOverlaps` and `subnetOverlaps` report the other pairs.
  if (outer.owner.kind !== inner.owner.kind || inner.kind === "tunnel address") return false;
  const [a, b] = [outer.claimant, inner.claimant];
  // The Peers of a joined cluster share its networks: one has the whole range, and each has its own part.
  if ("allowedIPs" in a && "allowedIPs" in b) return a.cluster === undefined || a.cluster !== b.cluster;
  const isSameLocation = "location" in a && "location" in b && a.location === b.location;
  const isOwnNetwork = outer.holder === inner.holder || (isSameLocation && inner.kind === "internal IP");
  return outer.kind !== "allowed-location-ip" || !isOwnNetwork;
}

function nestedProblem(outer: Claim, inner: Claim): Problem {
  const newcomer = compareTenure(inner.claimant, outer.claimant) < 0 ? outer : inner;
  const message = `${describeClaim(inner)} lies inside ${describeClaim(outer)}; the longer prefix wins`;
  return { object: newcomer.owner, reason: "prefix-nested", message };
}

/**
 * Removes the unrouted prefixes that lie inside another node's pod CIDR. They would otherwise be blocked, like
 * all addresses of ignored and absent objects, and cut off that node's pods.
 * @param claims the winning claims
 * @param host keeps its prefixes, because its own pods use them and must fail closed
 */
export function withoutShadowingPrefixes(
  facts: MeshFacts,
  claims: readonly Claim[],
  host?: { readonly topology: Topology; readonly options: MeshOptions },
): MeshFacts {
  const routed = new Set(claims.map(({ prefix }) => prefix.text));
  const pods = indexByPrefix(claims.filter(({ kind }) => kind === "pod CIDR"));
  const ownerAround = (prefix: Prefix) =>
    routed.has(prefix.text) ? undefined : pods.covering(prefix)[0]?.[1].claimant;
  const shadows = (prefix: Prefix) => ownerAround(prefix) !== undefined;
  const without = (prefixes: readonly Prefix[]) => prefixes.filter((each) => !shadows(each));

  let vicinity: Vicinity | undefined;
  const isRoutedByCni = (node: NodeFacts | ReadyPeer | undefined) => {
    if (host === undefined || host.options.local || node === undefined || !("podCIDRs" in node)) return false;
    vicinity ??= vicinityOf(facts, host.topology);
    return node.name === host.topology.hostname || isLeftToCni(node, vicinity, host.options);
  };
  // Another CNI has a route to every Node's pod CIDR. Inside a pod CIDR of this location, where the barrier lets the
  // CNI's packets pass, that route would lead to a remote node unencrypted.
  const mustStayBlocked = (node: NodeFacts, prefix: Prefix) =>
    isRoutedByCni(ownerAround(prefix)) && !isRoutedByCni(node);
  return {
    ...facts,
    nodes: facts.nodes.map((node) => {
      if (node.name === host?.topology.hostname || !(node.podCIDRs.some(shadows) || node.hosts.some(shadows)))
        return node;
      const podCIDRs = node.podCIDRs.filter((prefix) => !shadows(prefix) || mustStayBlocked(node, prefix));
      return { ...node, podCIDRs, hosts: without(node.hosts) };
    }),
    peers: facts.peers.map((peer) =>
      peer.allowedIPs.some(shadows) ? { ...peer, allowedIPs: without(peer.allowedIPs) } : peer,
    ),
  };
}
