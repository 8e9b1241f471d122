/**
 * Gives every prefix and every public key one owner. Routes and allowed IPs are rendered from the winners.
 *
 * The decisions depend only on the objects, so that all hosts send an address to the same place:
 * 1. A segment or Peer whose key belongs to another object gets no tunnel, and so claims nothing.
 * 2. Of the claims for the same prefix, one wins.
 * 3. Nested prefixes are all kept and the longest match wins, except where `resolveNesting` protects an incumbent.
 */

import type { Prefix } from "../../ip/index.ts";
import { compareTenure, isOlder } from "../facts/seniority.ts";
import { groupBy } from "../group-by.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { Problem } from "../problems.ts";
import type { Steps } from "../steps.ts";
import { screenLocationIPs } from "../topology/allowed-location-ips.ts";
import { type Claim, describeClaim, type Holder, lostClaimProblem, peerClaims } from "../topology/claims.ts";
import { compareNames } from "../topology/order.ts";
import type { Topology } from "../topology/topology.ts";
import { type KeyOwnership, resolveKeyOwners } from "./keys.ts";
import { type Nesting, resolveNesting } from "./nesting.ts";

export { type Claim, describeClaim, type Holder, isSegment, nodeClaims } from "../topology/claims.ts";

export interface Ownership extends KeyOwnership, Pick<Nesting, "nested"> {
  /** The winning claims, one per prefix. Omits probe addresses, and internal IPs that are not routed. */
  readonly claims: readonly Claim[];
  /** The winning claims that are reached through this holder's tunnel. */
  heldBy(holder: Holder): readonly Claim[];
  /** The winning claim for exactly this prefix. */
  claimOf(prefix: Prefix): Claim | undefined;
  /** Whether the prefix is ignored because it lies inside an incumbent's pod CIDR. */
  isInPodsOfIncumbent(prefix: Prefix): boolean;
}

export interface OwnershipRules {
  /** If false, internal IPs are not routed through WireGuard. Their nodes still own them, so no Peer can. */
  readonly routeInternalIP: boolean;
}

/** @param claimed the result of `nodeClaims` */
export function* resolveOwners(
  topology: Topology,
  claimed: readonly Claim[],
  rules: OwnershipRules,
): Steps<Ownership> {
  const { hasUsableKey, problems: keyProblems } = resolveKeyOwners(topology);
  const isRouted = ({ kind }: Claim): boolean => rules.routeInternalIP || kind !== "internal IP";
  const nodes = [...claimed.filter(isRouted), ...claimed.filter((claim) => !isRouted(claim))];
  const peers = peerClaims(topology);
  const { prefersNodesOverPeers, prefersIncumbents } = rulesFor(topology.mode);
  const screened = screenLocationIPs(
    topology,
    prefersNodesOverPeers ? nodes.concat(peers) : peers.concat(nodes),
  );
  yield;
  const contending = screened.claims.filter(({ holder }) => hasUsableKey(holder));
  const { owners, problems } = resolveDuplicates(contending, prefersIncumbents, isRouted);
  yield;

  const nesting = resolveNesting([...owners.values()], prefersIncumbents);
  yield;
  const inPods = new Set<string>();
  for (const [{ prefix }, outer] of nesting.displaced) {
    owners.delete(prefix.text);
    if (outer.kind === "pod CIDR") inPods.add(prefix.text);
  }
  // A location without a usable key is cut off from the others, but its nodes still reach each other, and
  // give none of their own addresses to a peer.
  const { own } = topology;
  for (const claim of own && !hasUsableKey(own) ? screened.claims : []) {
    if (claim.holder === own && isRouted(claim) && owners.get(claim.prefix.text)?.holder !== own)
      owners.set(claim.prefix.text, claim);
  }

  const claims = [...owners.values()];
  const byHolder = groupBy(claims, ({ holder }) => holder);
  return {
    claims,
    heldBy: (holder) => byHolder.get(holder) ?? [],
    claimOf: ({ text }) => owners.get(text),
    isInPodsOfIncumbent: ({ text }) => inPods.has(text),
    nested: nesting.nested,
    hasUsableKey,
    problems: [...keyProblems, ...screened.problems, ...problems, ...nesting.problems],
  };
}

/**
 * Maps the text of each prefix to the claim that wins it. A prefix is left out if its winner is not routed.
 * @param claims in order of precedence
 * @param hasExceptions see `yieldsToAny`
 */
function resolveDuplicates(
  claims: readonly Claim[],
  hasExceptions: boolean,
  isRouted: (claim: Claim) => boolean,
) {
  const owners = new Map<string, Claim>();
  const contested = new Map<Claim, Claim[]>();
  for (const claim of claims) {
    const first = owners.get(claim.prefix.text);
    if (first === undefined) owners.set(claim.prefix.text, claim);
    else if (contested.has(first)) contested.get(first)?.push(claim);
    else contested.set(first, [first, claim]);
  }
  const problems: Problem[] = [];
  for (const [first, rivals] of contested) {
    const winner = (hasExceptions && rivals.find((claim) => !yieldsToAny(claim, rivals))) || first;
    owners.set(winner.prefix.text, winner);
    for (const loser of rivals) {
      if (isConflict(winner, loser) && (isRouted(winner) || isRouted(loser)))
        problems.push(duplicateProblem(winner, loser));
    }
  }
  for (const winner of owners.values()) if (!isRouted(winner)) owners.delete(winner.prefix.text);
  return { owners, problems };
}

/**
 * The first claim for a prefix wins: those of nodes and then those of Peers, each with the incumbent first. These
 * are the exceptions. The search starts at the end, where the Peers are.
 */
function yieldsToAny(claim: Claim, rivals: readonly Claim[]): boolean {
  const yieldsTo = (rival: Claim): boolean => {
    // It is the next hop of a whole segment.
    if (rival.kind === "tunnel address") return rival !== claim;
    // A Peer keeps its address against a newer node, but can never reserve the pod CIDR of a future one.
    if (claim.kind === "internal IP")
      return rival.kind === "allowed IP" && isOlder(rival.claimant, claim.claimant);
    if (claim.kind !== "allowed-location-ip") return false;
    if (rival.kind !== "allowed-location-ip") return !isOlder(claim.claimant, rival.claimant);
    // Kilo and older agents give it to the last segment.
    return (
      compareTenure(rival.claimant, claim.claimant) === 0 && compareNames(claim.holder, rival.holder) < 0
    );
  };
  return rivals.findLast(yieldsTo) !== undefined;
}

/** An object may have the same prefix twice, but an allowed-location-ip is then a mistake. */
function isConflict(winner: Claim, loser: Claim): boolean {
  return winner.claimant !== loser.claimant || (winner !== loser && loser.kind === "allowed-location-ip");
}

/** Reported on the loser, unless a node loses to a Peer that is newer, as it does in a mixed mesh. */
function duplicateProblem(winner: Claim, loser: Claim): Problem {
  const problem = lostClaimProblem(loser, `duplicates ${describeClaim(winner)}`);
  const isTakenByPeer =
    winner.kind === "allowed IP" &&
    loser.owner.kind === "Node" &&
    loser.kind !== "allowed-location-ip" &&
    !isOlder(winner.claimant, loser.claimant);
  return isTakenByPeer ? { ...problem, object: winner.owner } : problem;
}
