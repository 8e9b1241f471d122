/** Resolves the conflicts in a topology, so that every prefix and every public key has one owner. */
import { hostPrefix, type Prefix } from "../../ip/index.ts";
import { isOlder } from "../facts/seniority.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { Problem } from "../problems.ts";
import type { RouteOwner } from "../topology/routes.ts";
import { hasTunnels, type Topology } from "../topology/topology.ts";
import { type Claim, describeClaim, type Holder, peerClaims } from "./claims.ts";
import { type KeyOwnership, resolveKeyOwners } from "./keys.ts";
import { resolveNesting } from "./nesting.ts";

export { type Claim, describeClaim, type Holder, isSegment, nodeClaims } from "./claims.ts";

export interface Ownership {
  /** The winning claims: one per prefix, and none from a holder without a usable key. Omits probe addresses. */
  readonly claims: readonly Claim[];
  isOwnedBy(prefix: Prefix, owner: RouteOwner): boolean;
  /** Whether the prefix is reached through this holder's tunnel. */
  isHeldBy(prefix: Prefix, holder: Holder): boolean;
  /** The winning claim for exactly this prefix. */
  claimOf(prefix: Prefix): Claim | undefined;
  /** Whether the prefix is ignored because it lies inside an incumbent's pod CIDR. */
  isInPodsOfIncumbent(prefix: Prefix): boolean;
  /** See `KeyOwnership`. */
  readonly hasUsableKey: KeyOwnership["hasUsableKey"];
  readonly problems: readonly Problem[];
}

export interface OwnershipRules {
  /** If false, internal IPs are not routed through WireGuard. Their nodes still own them, so no Peer can. */
  readonly routeInternalIP: boolean;
}

/**
 * Gives each prefix to the first object that claims it: nodes, then Peers, each with the incumbent first. See
 * `outranks` for the exceptions. In a mixed mesh Peers come first, and the last by name wins.
 * @param claimed the result of `nodeClaims`
 */
export function resolveOwners(
  topology: Topology,
  claimed: readonly Claim[],
  rules: OwnershipRules,
): Ownership {
  const keys = resolveKeyOwners(topology);
  const isRouted = ({ kind }: Claim): boolean => rules.routeInternalIP || kind !== "internal IP";
  const nodes = [...claimed.filter(isRouted), ...claimed.filter((claim) => !isRouted(claim))];
  const peers = peerClaims(topology);
  const { prefersNodesOverPeers, prefersIncumbents } = rulesFor(topology.mode);
  const inOrder = prefersNodesOverPeers ? [...nodes, ...peers] : [...peers, ...nodes];

  const owners = new Map<string, Claim>();
  const problems: Problem[] = [...keys.problems];
  for (const claim of inOrder) {
    if (!keys.hasUsableKey(claim.holder)) continue;
    const owner = owners.get(claim.prefix.text);
    if (owner === undefined) owners.set(claim.prefix.text, claim);
    else if (!isSameOwner(owner.owner, claim.owner) && (isRouted(owner) || isRouted(claim))) {
      const [winner, loser] = prefersIncumbents && outranks(claim, owner) ? [claim, owner] : [owner, claim];
      owners.set(claim.prefix.text, winner);
      problems.push(duplicateProblem(winner, loser));
    }
  }
  const nesting = resolveNesting([...owners.values()].filter(isRouted), prefersIncumbents);
  const inPods = new Set<string>();
  for (const [{ prefix }, outer] of nesting.displaced) {
    owners.delete(prefix.text);
    if (outer.kind === "pod CIDR") inPods.add(prefix.text);
  }
  // A location without a usable key is cut off from the others, but its nodes still reach each other.
  for (const claim of topology.own && !keys.hasUsableKey(topology.own) ? nodes : [])
    if (claim.holder === topology.own && !owners.has(claim.prefix.text)) owners.set(claim.prefix.text, claim);
  const probes = probeClaims(topology);
  const winningClaim = ({ text }: Prefix) => {
    const claim = owners.get(text) ?? probes.get(text);
    return claim !== undefined && isRouted(claim) ? claim : undefined;
  };
  return {
    claims: [...owners.values()].filter(isRouted),
    isOwnedBy: (prefix, owner) => isSameOwner(winningClaim(prefix)?.owner, owner),
    isHeldBy: (prefix, holder) => winningClaim(prefix)?.holder === holder,
    claimOf: winningClaim,
    isInPodsOfIncumbent: ({ text }) => inPods.has(text),
    hasUsableKey: keys.hasUsableKey,
    problems: [...problems, ...nesting.problems],
  };
}

/** Probe addresses carry no traffic of users, so they give way to every other claim. Followers ignore them. */
function probeClaims(topology: Topology): ReadonlyMap<string, Claim> {
  const claims = new Map<string, Claim>();
  for (const holder of hasTunnels(topology) ? topology.segments : []) {
    for (const { node, probeAddress } of holder.gateways) {
      const prefix = hostPrefix(probeAddress);
      const owner = { kind: "Node", name: node.name } as const;
      claims.set(prefix.text, { prefix, kind: "tunnel address", owner, claimant: node, holder });
    }
  }
  return claims;
}

/**
 * Whether a claim wins against one that came before it. A tunnel address is the next hop of a whole segment.
 * A Peer keeps its address against a newer node, but can never reserve the pod CIDR of a future one.
 */
function outranks(claim: Claim, earlier: Claim): boolean {
  if (claim.kind === "tunnel address") return true;
  return (
    claim.kind === "allowed IP" && earlier.kind === "internal IP" && isOlder(claim.claimant, earlier.claimant)
  );
}

/** Reported on the loser, unless the winner is a Peer that is not the incumbent. */
function duplicateProblem(winner: Claim, loser: Claim): Problem {
  const isTakenByPeer =
    loser.owner.kind === "Node" && winner.owner.kind === "Peer" && !isOlder(winner.claimant, loser.claimant);
  const object = isTakenByPeer ? winner.owner : loser.owner;
  const message = `${describeClaim(loser)} is ignored: it duplicates ${describeClaim(winner)}`;
  return { object, reason: "duplicate-prefix", message };
}

function isSameOwner(a: RouteOwner | undefined, b: RouteOwner): boolean {
  return a?.kind === b.kind && a.name === b.name;
}
