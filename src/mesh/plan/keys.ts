/** Gives every public key one owner, and reports the other objects that have it. */
import type { PublicKey } from "../../wireguard/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { ReadyNode, ReadyPeer } from "../facts/readiness.ts";
import { compareAge, compareTenure } from "../facts/seniority.ts";
import { rulesFor } from "../kilo-compatibility.ts";
import type { PlanInput } from "../options.ts";
import type { Problem, ProblemObject } from "../problems.ts";
import { contendingPeers, passOverDuplicates } from "../topology/clones.ts";
import type { TunnelEnd } from "../topology/endpoint-candidates.ts";
import { electLeader } from "../topology/leader.ts";
import { compareNames } from "../topology/order.ts";
import type { ExternalPeer, Segment, Topology } from "../topology/topology.ts";

const EXCLUDED = "is excluded from the mesh";
const CANNOT_LEAD = "cannot lead its location";

/** Applies `passOverDuplicates`, and reports the clones that it excludes and those that withhold their key. */
export function withoutClones(facts: MeshFacts, { options, resolve }: PlanInput): MeshFacts {
  const { mode, level, readyNodes, readyPeers } = facts;
  const rules = { mode, level, granularity: options.granularity };
  const { admitted, excluded } = passOverDuplicates(readyNodes, readyPeers, rules, (members) =>
    electLeader(members, mode, resolve),
  );
  const problems = [...excluded].map(([{ name }, owner]) =>
    duplicateKey({ kind: "Node", name }, owner, EXCLUDED),
  );
  return {
    ...facts,
    readyNodes: admitted,
    problems: [...facts.problems, ...withheldKeyProblems(facts), ...problems],
  };
}

function withheldKeyProblems({ nodes, readyNodes, readyPeers }: MeshFacts): Problem[] {
  const withholding = nodes.filter(({ withheldKey }) => withheldKey !== undefined);
  if (withholding.length === 0) return [];
  const claims = [...claimsOf(readyNodes, "leader"), ...claimsOf(readyPeers, "Peer")];
  claims.sort((a, b) => compareKeyClaims(a, b) || compareNames(a.facts, b.facts)).reverse();
  const owners = new Map(claims.map(({ facts, object }) => [facts.publicKey, object]));
  return withholding.map(({ name, withheldKey }) =>
    duplicateKey({ kind: "Node", name }, withheldKey && owners.get(withheldKey), EXCLUDED),
  );
}

function duplicateKey(object: ProblemObject, owner: ProblemObject | undefined, consequence: string): Problem {
  const other = owner === undefined ? "an older Node or Peer" : `${owner.kind} ${owner.name}`;
  return {
    object,
    reason: "duplicate-key",
    message: `has the same public key as ${other} and ${consequence}`,
  };
}

export interface KeyOwnership {
  /** False if the key belongs to another object. */
  hasUsableKey(holder: Segment | TunnelEnd | ExternalPeer): boolean;
  readonly problems: readonly Problem[];
}

/**
 * Gives each key to the first object that has it. A follower's key is not configured on any device, so it
 * does not cut off the location of a leader that comes later.
 */
export function resolveKeyOwners(topology: Topology): KeyOwnership {
  const owners = new Map<PublicKey, ProblemObject>();
  const configured = new Map<PublicKey, ProblemObject>();
  const losers = new Set<ReadyNode | ReadyPeer>();
  const problems: Problem[] = [];
  for (const { facts, object, role } of keyClaims(topology)) {
    const owner = owners.get(facts.publicKey);
    const user = configured.get(facts.publicKey);
    const loses = role === "leader" ? user !== undefined : owner !== undefined;
    if (owner === undefined) owners.set(facts.publicKey, object);
    else problems.push(duplicateKey(object, user ?? owner, consequenceOf(role, loses)));
    if (loses) losers.add(facts);
    else if (role !== "follower") configured.set(facts.publicKey, object);
  }
  const hasUsableKey = (holder: Segment | TunnelEnd | ExternalPeer) => {
    const facts = "node" in holder ? holder.node : "leader" in holder ? holder.leader : holder.facts;
    return !losers.has(facts);
  };
  return { hasUsableKey, problems };
}

function consequenceOf(role: KeyClaim["role"], loses: boolean): string {
  if (role === "follower") return CANNOT_LEAD;
  if (role === "Peer") return EXCLUDED;
  return loses
    ? `${EXCLUDED}, together with the nodes that it leads`
    : "can lead only while that node does not";
}

interface KeyClaim {
  readonly facts: ReadyNode | ReadyPeer;
  readonly object: ProblemObject;
  readonly role: "leader" | "follower" | "Peer";
}

function claimsOf(owners: readonly (ReadyNode | ReadyPeer)[], role: KeyClaim["role"]): KeyClaim[] {
  const kind = role === "Peer" ? "Peer" : "Node";
  return owners.map((facts) => ({ facts, object: { kind, name: facts.name }, role }));
}

function compareKeyClaims(a: KeyClaim, b: KeyClaim): number {
  const byKind = Number(a.role === "Peer") - Number(b.role === "Peer");
  return compareAge(a.facts, b.facts) || byKind || compareTenure(a.facts, b.facts);
}

/**
 * In order of precedence: incumbents first, and among equals leaders, followers and Peers, each by name. In a
 * mixed mesh the last segment and the last Peer win, and Peers precede followers.
 */
function keyClaims({ segments, peers, mode }: Topology): KeyClaim[] {
  // Other standbys never share a key with an object that precedes them, or with a leader.
  const leaders = segments.flatMap(({ leader, elected }) =>
    leader === elected ? leader : [leader, elected],
  );
  const followers = segments.flatMap(({ members, leader, elected }) =>
    members.filter((node) => node !== leader && node !== elected),
  );
  const ofFollowers = claimsOf(followers.sort(compareNames), "follower");
  const ofPeers = claimsOf(
    peers.map(({ facts }) => facts),
    "Peer",
  );
  if (rulesFor(mode).prefersIncumbents) {
    const ofLeaders = claimsOf(leaders.sort(compareNames), "leader");
    const contending = new Set<ReadyNode | ReadyPeer>(
      contendingPeers(
        [...leaders, ...followers],
        peers.map(({ facts }) => facts),
      ),
    );
    const yields = ({ role, facts }: KeyClaim) => Number(role === "Peer" && !contending.has(facts));
    return [...ofLeaders, ...ofFollowers, ...ofPeers].sort(
      (a, b) => yields(a) - yields(b) || compareKeyClaims(a, b),
    );
  }
  // Kilo would also let a Peer take a leader's key, but one bad Peer must not cut off a location.
  return [...claimsOf(leaders.reverse(), "leader"), ...ofPeers.reverse(), ...ofFollowers];
}
