/**
 * Filters the routes to the winning claims down to those that this host can install. It drops those that the
 * kernel would reject, and splits or drops those that would capture the underlay or the host's own addresses.
 */

import {
  type Address,
  containsAddress,
  containsPrefix,
  isCatchAll,
  isHostPrefix,
  type Prefix,
  textsOf,
  uniquePrefixes,
} from "../../ip/index.ts";
import { ruleKey } from "../changes/diff.ts";
import { type Claimant, isOlder } from "../facts/seniority.ts";
import type { Rule } from "../host-state.ts";
import { RULE_PRIORITY } from "../names.ts";
import type { PlannedRoute } from "../paths/gateway-routes.ts";
import { nodeProblem, type Problem, type ProblemReason } from "../problems.ts";
import { mapInSteps, type Steps } from "../steps.ts";
import type { CandidateRoute, CandidateRouting } from "../topology/routes.ts";
import { type Claim, describeClaim, isSegment, type Ownership } from "./ownership.ts";
import { type Path, type SourceContext, usableSources } from "./sources.ts";
import { describeSplit, type Range, splitRanges } from "./split-ranges.ts";
import type { Hole, Underlay } from "./underlay.ts";

export interface RoutingContext extends Pick<SourceContext, "assigned" | "reachedDirectly"> {
  readonly ownership: Ownership;
  /** This host's addresses, which get no route. */
  readonly ownAddresses: readonly Address[];
  /**
   * Internal IPs of the nodes reached without WireGuard. Locations may reuse addresses, and a route to the
   * remote node would capture the traffic to the local one, including IPIP packets.
   */
  readonly nearAddresses: readonly Address[];
  /** This node's pod CIDRs. A more specific route inside them would take traffic away from local pods. */
  readonly ownPods: readonly Prefix[];
  /** Leaders by endpoint address. Routing such an address to another node would nest the two tunnels. */
  readonly tunnelEndpoints: ReadonlyMap<string, Claimant>;
  /** Lists the prefixes that are blocked while they have no route. */
  readonly blockable: () => readonly Prefix[];
  readonly underlay: Underlay;
}

export interface HostRouting {
  readonly routes: readonly PlannedRoute[];
  readonly rules: readonly Rule[];
  /** The winning claims, with each split range replaced by its parts. */
  readonly claims: readonly Claim[];
  /** The routed parts of the split ranges. */
  readonly parts: readonly Prefix[];
  /** Mesh destinations that were refused a route, or a part of one. Packets must not be forwarded to them unencrypted. */
  readonly refused: readonly Prefix[];
  readonly problems: readonly Problem[];
}

/** Keeps the order of the candidates and removes duplicate routes. */
export function* hostRouting(candidates: CandidateRouting, context: RoutingContext): Steps<HostRouting> {
  const filter = new RouteFilter(context);
  yield* mapInSteps(candidates.routes, (route) => filter.add(route));
  const claims = filter.addRanges();
  return {
    routes: [...filter.routes.values()],
    rules: candidates.rules.map((rule) => ({ priority: RULE_PRIORITY, ...rule })),
    claims,
    parts: filter.parts,
    refused: uniquePrefixes(filter.refused),
    problems: filter.problems,
  };
}

/** A range that contains protected addresses. `refusal` applies if it cannot be split. */
interface CapturingRange extends Range {
  readonly candidate: CandidateRoute;
  readonly refusal: Refusal;
}

const SPLIT_REASONS: Partial<Record<Claim["kind"], ProblemReason>> = {
  "allowed IP": "peer-over-underlay",
  "allowed-location-ip": "location-ip-over-underlay",
};

class RouteFilter {
  readonly routes = new Map<string, PlannedRoute>();
  readonly parts: Prefix[] = [];
  readonly refused: Prefix[] = [];
  readonly problems: Problem[] = [];
  readonly #context: RoutingContext;
  readonly #ownAddresses: ReadonlySet<string>;
  readonly #nearAddresses: ReadonlySet<string>;
  readonly #withUsableSources: (path: Path) => Path;
  readonly #underlay: Underlay;
  readonly #ranges = new Map<Claim, CapturingRange>();

  constructor(context: RoutingContext) {
    this.#context = context;
    this.#underlay = context.underlay;
    this.#ownAddresses = textsOf(context.ownAddresses);
    this.#nearAddresses = textsOf(context.nearAddresses);
    this.#withUsableSources = usableSources(context);
  }

  add(planned: CandidateRoute): void {
    // A local network may have taken a remote tunnel address. WireGuard finds the peer without a gateway.
    const isTaken = planned.link === "mesh" && this.#ownAddresses.has(planned.gateway?.text ?? "");
    const candidate = isTaken ? { ...planned, gateway: undefined } : planned;
    if (this.#accepts(candidate)) this.#install(candidate, candidate.destination);
  }

  /** Routes the parts of the ranges that `add` held back, and returns the claims with those parts. */
  addRanges(): readonly Claim[] {
    const { ownership, blockable } = this.#context;
    const { claims, claimOf } = ownership;
    if (this.#ranges.size === 0) return claims;
    const { hostNetworks } = this.#underlay;
    const others = [...claims.map(({ prefix }) => prefix), ...blockable(), ...hostNetworks];
    const split = splitRanges(
      claims.flatMap((claim) => this.#ranges.get(claim) ?? []),
      others,
    );
    return claims.flatMap((claim) => {
      const range = this.#ranges.get(claim);
      if (range === undefined) return claim;
      const parts = split.get(range);
      const reason = SPLIT_REASONS[claim.kind] ?? "route-to-endpoint";
      const networks = hostNetworks.filter(
        (network) => containsPrefix(claim.prefix, network) && !claimOf(network),
      );
      const refusal = parts ? { reason, message: describeSplit(range, networks) } : range.refusal;
      this.#refuse(range.candidate, claim.prefix, refusal);
      for (const part of parts ?? []) this.#install(range.candidate, part);
      this.parts.push(...(parts ?? []));
      return parts?.map((prefix) => ({ ...claim, prefix })) ?? claim;
    });
  }

  #install(candidate: CandidateRoute, destination: Prefix): void {
    const { table, towards } = candidate;
    const identity = `${table} ${destination.text}`;
    if (this.routes.has(identity)) return;
    const { link, gateway, source, outerSource } = this.#withUsableSources(candidate);
    const route: PlannedRoute = { kind: "unicast", destination, link, gateway, source, table, metric: 0 };
    const sourced = outerSource ? { ...route, outerSource } : route;
    this.routes.set(identity, towards ? { ...sourced, towards } : sourced);
  }

  #accepts(candidate: CandidateRoute): boolean {
    const { destination, claim } = candidate;
    if (candidate.gateway !== undefined && this.#ownAddresses.has(candidate.gateway.text)) {
      return this.#refuse(candidate, destination, gatewayIsOwn(destination, candidate.gateway));
    }
    if (claim === undefined) return !this.#context.ownership.isInPodsOfIncumbent(destination);
    const isHost = isHostPrefix(destination);
    if (isHost && this.#ownAddresses.has(destination.base.text)) return false;
    if (isHost && isNodesOwnEndpoint(candidate, destination)) return false;
    const leader = isHost ? this.#context.tunnelEndpoints.get(destination.base.text) : undefined;
    if (leader !== undefined && !this.#acceptsEndpointOf(leader, claim, candidate)) return false;
    if (this.#underlay.bypassesMesh(destination)) return false;
    const refusal = refusalOf(candidate, destination, isHost) ?? this.#underlayRefusal(claim);
    if (refusal !== undefined) {
      return isHost
        ? this.#refuse(candidate, destination, refusal)
        : this.#acceptsWhole(claim, candidate, refusal);
    }
    if (isHost && this.#nearAddresses.has(destination.base.text)) return false;
    return claim.kind === "pod CIDR" || !this.#isInOwnPods(destination);
  }

  /** Whether to route a node's address although it is a leader's endpoint. Only an incumbent keeps it. */
  #acceptsEndpointOf(leader: Claimant, claim: Claim, candidate: CandidateRoute): boolean {
    const { owner, prefix, claimant } = claim;
    if (owner.kind !== "Node" || owner.name === leader.name) return true;
    if (!isOlder(claimant, leader) || this.#underlay.isOnLink(prefix.base))
      return this.#refuse(candidate, prefix, isTunnelEndpoint(prefix, leader.name));
    const message = `its endpoint is routed through the mesh, as ${describeClaim(claim)}`;
    this.problems.push(nodeProblem(leader.name, "duplicate-prefix", message));
    return true;
  }

  /**
   * Handles a range that contains an address which must stay outside the mesh, such as a tunnel endpoint. It is
   * queued for `addRanges`, which routes the rest of it, or refused if it cannot be split.
   */
  #acceptsWhole(claim: Claim, candidate: CandidateRoute, refusal: Refusal): boolean {
    const { prefix } = claim;
    // The rest of a catch-all is the host's internet traffic.
    const holes =
      isCatchAll(prefix) || this.#isInOwnPods(prefix) ? undefined : this.#holesIn(claim, candidate);
    if (holes === undefined) return this.#refuse(candidate, prefix, refusal);
    // Without holes, a more specific local network already keeps the endpoint outside the mesh.
    if (holes.length > 0) this.#ranges.set(claim, { prefix, holes, candidate, refusal });
    return holes.length === 0;
  }

  #isInOwnPods(destination: Prefix): boolean {
    return this.#context.ownPods.some((pods) => containsPrefix(pods, destination));
  }

  #refuse(candidate: CandidateRoute, destination: Prefix, { reason, message }: Refusal): false {
    this.#report(candidate, reason, message);
    if (reason !== "self-gateway" && destination.length > 0) this.refused.push(destination);
    return false;
  }

  /** Internal IPs and tunnel addresses are not checked here. See `LocalNetworks`. */
  #underlayRefusal(claim: Claim): Refusal | undefined {
    const conflict = this.#underlayConflict(claim);
    if (conflict === undefined) return undefined;
    const reason = SPLIT_REASONS[claim.kind] ?? "route-to-endpoint";
    return { reason, message: `no route for ${claim.prefix.text}: ${conflict}` };
  }

  #underlayConflict(claim: Claim): string | undefined {
    const { kind, prefix, claimant } = claim;
    if (this.#takesRoutedNetwork(claim)) return "it is a routed network of this host";
    if (kind === "allowed IP") return this.#underlay.conflictWith(prefix);
    if (kind === "allowed-location-ip") return this.#underlay.conflictWithLocationIP(prefix);
    const captures = kind === "pod CIDR" && this.#underlay.holesInPods(prefix, claimant).length > 0;
    return captures ? this.#underlay.conflictWith(prefix) : undefined;
  }

  /** Pods exist only in the mesh, so neither a pod CIDR nor the range of a joined cluster gives way. */
  #takesRoutedNetwork({ kind, prefix, holder }: Claim): boolean {
    const isNetwork = isSegment(holder) ? kind === "allowed-location-ip" : !holder.facts.isFromClusterMesh;
    return isNetwork && this.#underlay.takesRoutedNetwork(prefix);
  }

  /** Undefined for a local network, and for a pod CIDR that contains the endpoint of its own tunnel. */
  #holesIn(claim: Claim, { tunnelEndpoint }: CandidateRoute): Hole[] | undefined {
    const { kind, prefix, claimant } = claim;
    const holes = this.#takesRoutedNetwork(claim) ? undefined : this.#underlay.holesIn(prefix);
    if (holes === undefined || kind !== "pod CIDR") return holes;
    const loops = tunnelEndpoint !== undefined && containsAddress(prefix, tunnelEndpoint);
    return loops ? undefined : this.#underlay.holesInPods(prefix, claimant);
  }

  #report({ owner }: CandidateRoute, reason: ProblemReason, message: string): void {
    this.problems.push({ object: owner, reason, message });
  }
}

/** An internal IP that is also its node's endpoint is reached outside the mesh. That is not a problem. */
function isNodesOwnEndpoint({ owner, tunnelEndpoint }: CandidateRoute, destination: Prefix): boolean {
  return owner.kind === "Node" && tunnelEndpoint?.text === destination.base.text;
}

interface Refusal {
  readonly reason: ProblemReason;
  readonly message: string;
}

function isTunnelEndpoint({ text }: Prefix, leader: string): Refusal {
  const message = `no route for ${text}: it is the tunnel endpoint of Node ${leader}`;
  return { reason: "duplicate-prefix", message };
}

/** The kernel rejects such a route. */
function gatewayIsOwn({ text }: Prefix, gateway: Address): Refusal {
  return {
    reason: "gateway-is-own",
    message: `no route for ${text}: its gateway ${gateway.text} is an address of this host`,
  };
}

/** Checks that apply to every route, regardless of its owner. */
function refusalOf(
  { gateway, tunnelEndpoint }: CandidateRoute,
  destination: Prefix,
  isHost: boolean,
): Refusal | undefined {
  const { text } = destination;
  if (destination.length === 0) {
    return {
      reason: "default-route-refused",
      message: `no route for ${text}: this host keeps its own default route`,
    };
  }
  if (tunnelEndpoint !== undefined && containsAddress(destination, tunnelEndpoint)) {
    return {
      reason: "route-to-endpoint",
      message: `no route for ${text}: it contains its own tunnel endpoint ${tunnelEndpoint.text}`,
    };
  }
  if (isHost && gateway?.text === destination.base.text) {
    return { reason: "self-gateway", message: `no route for ${text}: its gateway is the same address` };
  }
  return undefined;
}

/** A rule is installed only once, so every reconcile would report a duplicate as missing. */
export function uniqueRules(rules: readonly Rule[]): Rule[] {
  return [...new Map(rules.map((rule) => [ruleKey(rule), rule])).values()];
}
