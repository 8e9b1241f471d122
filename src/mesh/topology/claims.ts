/** Lists the prefixes that nodes and Peers claim, in order of precedence. */
import { hostPrefix, isLocal, networkOf, type Prefix } from "../../ip/index.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { compareSeniority } from "../facts/seniority.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import { memoizeByIdentity } from "../memoize.ts";
import type { Problem } from "../problems.ts";
import type { ExternalPeer, Segment, Topology } from "./topology.ts";

export type ClaimKind = "pod CIDR" | "internal IP" | "tunnel address" | "allowed-location-ip" | "allowed IP";

/** The remote end of a WireGuard tunnel: a segment or an external Peer. */
export type Holder = Segment | ExternalPeer;

/** The object that a prefix belongs to. */
export interface RouteOwner {
  readonly kind: "Node" | "Peer";
  readonly name: string;
}

export interface Claim {
  readonly prefix: Prefix;
  readonly kind: ClaimKind;
  readonly owner: RouteOwner;
  readonly claimant: ReadyNode | ReadyPeer;
  readonly holder: Holder;
}

/**
 * In order of precedence: incumbents first, or in a mixed mesh from the last segment to the first. Loopback and
 * link-local internal IPs are skipped.
 */
export function nodeClaims({ segments, mode }: Topology): Claim[] {
  const members = rulesFor(mode).prefersIncumbents
    ? segments.flatMap(claimsByMember).sort((a, b) => compareSeniority(a.node, b.node))
    : segments.toReversed().flatMap(claimsByMember);
  return members.flatMap(({ claims }) => claims);
}

interface MemberClaims {
  readonly node: ReadyNode;
  readonly claims: readonly Claim[];
}

const claimsByMember = memoizeByIdentity((segment: Segment): readonly MemberClaims[] =>
  segment.members.map((node) => {
    const claim = claimBy(node, segment);
    const reachable = node.hosts.filter(({ base }) => !isLocal(base));
    return {
      node,
      claims: [
        ...node.podCIDRs.map((prefix) => claim("pod CIDR", prefix)),
        ...reachable.map((prefix) => claim("internal IP", prefix)),
        ...(segment.leader === node ? [claim("tunnel address", hostPrefix(segment.tunnelAddress))] : []),
        ...node.allowedLocationIPs.map((prefix) => claim("allowed-location-ip", prefix)),
      ],
    };
  }),
);

/** The claims of a segment's probe addresses. They are assigned around all other prefixes, so they always win. */
export function probeClaims(segment: Segment): Claim[] {
  return segment.gateways.map(({ node, probeAddress }) =>
    claimBy(node, segment)("tunnel address", hostPrefix(probeAddress)),
  );
}

function claimBy(claimant: ReadyNode, holder: Segment): (kind: ClaimKind, prefix: Prefix) => Claim {
  const owner: RouteOwner = { kind: "Node", name: claimant.name };
  return (kind, prefix) => ({ prefix, kind, owner, claimant, holder });
}

/**
 * In order of precedence: incumbents first. In a mixed mesh the topology has already given each text to the first
 * Peer, and of the texts that mean the same network, the last Peer's wins.
 */
export function peerClaims({ peers, mode }: Topology): Claim[] {
  const claimsOf = (peer: ExternalPeer, prefixes: readonly Prefix[]): Claim[] => {
    const owner: RouteOwner = { kind: "Peer", name: peer.name };
    return prefixes.map((prefix) => ({
      prefix,
      kind: "allowed IP",
      owner,
      claimant: peer.facts,
      holder: peer,
    }));
  };
  const byName = peers.flatMap((peer) => claimsOf(peer, peer.facts.allowedIPs));
  if (rulesFor(mode).prefersIncumbents)
    return byName.sort((a, b) => compareSeniority(a.claimant, b.claimant));
  return [...peers.toReversed().flatMap((peer) => claimsOf(peer, peer.allowedIPs.map(networkOf))), ...byName];
}

/** For example `pod CIDR 10.2.1.0/24 of Node a`. */
export function describeClaim({ kind, prefix, owner }: Claim): string {
  return `${kind} ${prefix.text} of ${owner.kind} ${owner.name}`;
}

/** @param why completes "it", as in `duplicates pod CIDR 10.2.1.0/24 of Node a` */
export function lostClaimProblem(claim: Claim, why: string): Problem {
  const reason = claim.kind === "allowed-location-ip" ? "location-ip-left-out" : "duplicate-prefix";
  return { object: claim.owner, reason, message: `${describeClaim(claim)} is ignored: it ${why}` };
}

export function isSegment(holder: Holder): holder is Segment {
  return "leader" in holder;
}
