/**
 * Filters the topology's candidate routes down to those that the host installs. It drops routes that lost a
 * conflict, that the kernel would reject, or that would loop or capture the underlay.
 */
import {
  type Address,
  containsAddress,
  containsPrefix,
  familyBits,
  networkOf,
  type Prefix,
  uniquePrefixes,
} from "../../ip/index.ts";
import type { Route, Rule } from "../host-state.ts";
import { MAIN_TABLE, RULE_PRIORITY } from "../names.ts";
import type { Problem, ProblemReason } from "../problems.ts";
import type { CandidateRoute, CandidateRouting } from "../topology/routes.ts";
import type { Claim, Ownership } from "./ownership.ts";
import type { Underlay } from "./underlay.ts";

export interface RoutingContext {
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
  /** The addresses that the kernel accepts as a route's source. If undefined, any address is used. */
  readonly assigned?: readonly Address[] | undefined;
  /**
   * This host's addresses that other nodes reach outside the mesh. They must not be the source of WireGuard
   * traffic, because replies would bypass the tunnel, unencrypted or not at all.
   */
  readonly reachedDirectly: readonly Address[];
  /** Leader names by endpoint address. Routing such an address to another node would nest the two tunnels. */
  readonly tunnelEndpoints: ReadonlyMap<string, string>;
  readonly underlay: Underlay;
}

export interface HostRouting {
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
  /** Mesh destinations that were refused a route. Packets must not be forwarded to them unencrypted. */
  readonly refused: readonly Prefix[];
  readonly problems: readonly Problem[];
}

/** Keeps the order of the candidates and removes duplicates. */
export function hostRouting(candidates: CandidateRouting, rules: RoutingContext): HostRouting {
  const filter = new RouteFilter(rules);
  for (const route of candidates.routes) filter.add(route);
  const policies = candidates.rules.map((rule): Rule => ({ priority: RULE_PRIORITY, ...rule }));
  return {
    routes: [...filter.routes.values()],
    rules: uniqueRules(policies),
    refused: uniquePrefixes(filter.refused),
    problems: filter.problems,
  };
}

class RouteFilter {
  readonly routes = new Map<string, Route>();
  readonly refused: Prefix[] = [];
  readonly problems: Problem[] = [];
  readonly #ownership: Ownership;
  readonly #ownAddresses: ReadonlySet<string>;
  readonly #nearAddresses: ReadonlySet<string>;
  readonly #ownPods: readonly Prefix[];
  readonly #assigned: ReadonlySet<string> | undefined;
  readonly #reachedDirectly: ReadonlySet<string>;
  readonly #tunnelEndpoints: ReadonlyMap<string, string>;
  readonly #underlay: Underlay;
  readonly #locationIPs: ReadonlySet<string>;
  readonly #podCIDRs: ReadonlySet<string>;

  constructor(rules: RoutingContext) {
    const { ownership, ownAddresses, nearAddresses, ownPods, assigned, underlay } = rules;
    this.#ownership = ownership;
    this.#underlay = underlay;
    this.#tunnelEndpoints = rules.tunnelEndpoints;
    this.#ownPods = ownPods;
    this.#locationIPs = textsOf(ownership.claims, "allowed-location-ip");
    this.#podCIDRs = textsOf(ownership.claims, "pod CIDR");
    this.#ownAddresses = new Set(ownAddresses.map(({ text }) => text));
    this.#nearAddresses = new Set(nearAddresses.map(({ text }) => text));
    this.#assigned = assigned && new Set(assigned.map(({ text }) => text));
    this.#reachedDirectly = new Set(rules.reachedDirectly.map(({ text }) => text));
  }

  add(candidate: CandidateRoute): void {
    const destination = networkOf(candidate.destination);
    if (!this.#accepts(candidate, destination)) return;
    const { link, gateway, table } = candidate;
    const source = this.#source(candidate);
    const identity = `${table} ${destination.text}`;
    if (this.routes.has(identity)) return;
    const route: Route = { kind: "unicast", destination, link, gateway, source, table, metric: 0 };
    const { outerSource } = candidate;
    const isAssigned = outerSource !== undefined && (this.#assigned?.has(outerSource.text) ?? true);
    this.routes.set(identity, isAssigned ? { ...route, outerSource } : route);
  }

  #accepts(candidate: CandidateRoute, destination: Prefix): boolean {
    if (candidate.gateway !== undefined && this.#ownAddresses.has(candidate.gateway.text)) {
      return this.#refuse(candidate, destination, gatewayIsOwn(destination, candidate.gateway));
    }
    // Policy routes only carry traffic between this location's nodes, so they cannot conflict.
    if (candidate.table !== MAIN_TABLE) return true;
    if (!this.#ownership.isOwnedBy(destination, candidate.owner)) return false;
    const isHost = destination.length === familyBits(destination.family);
    if (isHost && this.#ownAddresses.has(destination.base.text)) return false;
    if (isHost && isNodesOwnEndpoint(candidate, destination)) return false;
    const leader = isHost ? this.#tunnelEndpoints.get(destination.base.text) : undefined;
    if (leader !== undefined && candidate.owner.kind === "Node" && candidate.owner.name !== leader) {
      return this.#refuse(candidate, destination, isTunnelEndpoint(destination, leader));
    }
    if (this.#underlay.bypassesMesh(destination)) return false;
    const refusal =
      refusalOf(candidate, destination, isHost) ?? this.#underlayRefusal(candidate, destination);
    if (refusal !== undefined) return this.#refuse(candidate, destination, refusal);
    if (isHost && this.#nearAddresses.has(destination.base.text)) return false;
    return this.#podCIDRs.has(destination.text) || !this.#isInOwnPods(destination);
  }

  #isInOwnPods(destination: Prefix): boolean {
    return this.#ownPods.some((pods) => containsPrefix(pods, destination));
  }

  #refuse(candidate: CandidateRoute, destination: Prefix, { reason, message }: Refusal): false {
    this.#report(candidate, reason, message);
    if (reason !== "self-gateway" && destination.length > 0) this.refused.push(destination);
    return false;
  }

  /** Checks only user-supplied prefixes. Pod CIDRs, internal IPs and tunnel addresses are always routed. */
  #underlayRefusal({ owner }: CandidateRoute, destination: Prefix): Refusal | undefined {
    const { text } = destination;
    if (owner.kind === "Peer") {
      const conflict = this.#underlay.conflictWith(destination);
      if (conflict === undefined) return undefined;
      return { reason: "peer-over-underlay", message: `no route for ${text}: ${conflict}` };
    }
    if (!this.#locationIPs.has(text)) return undefined;
    const conflict = this.#underlay.conflictWithLocationIP(destination);
    if (conflict === undefined) return undefined;
    return { reason: "location-ip-over-underlay", message: `no route for ${text}: ${conflict}` };
  }

  /** Without a source, the kernel uses the link's address, which on the mesh link is the tunnel address. */
  #source({ source, link }: CandidateRoute): Address | undefined {
    if (source === undefined || (link === "mesh" && this.#reachedDirectly.has(source.text))) return undefined;
    return this.#assigned === undefined || this.#assigned.has(source.text) ? source : undefined;
  }

  #report({ owner }: CandidateRoute, reason: ProblemReason, message: string): void {
    this.problems.push({ object: owner, reason, message });
  }
}

function textsOf(claims: readonly Claim[], claimKind: Claim["kind"]): Set<string> {
  return new Set(claims.filter(({ kind }) => kind === claimKind).map(({ prefix }) => prefix.text));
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

function uniqueRules(rules: readonly Rule[]): Rule[] {
  const byText = new Map<string, Rule>();
  for (const rule of rules) {
    const text = `${rule.from?.text} ${rule.to?.text} ${rule.inputLink} ${rule.table}`;
    if (!byText.has(text)) byText.set(text, rule);
  }
  return [...byText.values()];
}
