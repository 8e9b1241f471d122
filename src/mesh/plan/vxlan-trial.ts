/**
 * Keeps a running mesh on its old routes until the VXLAN link is known to work, because a firewall may block
 * its port.
 *
 * A node goes on trial when it would start to use the link: for IPv6, if its previous agent had no such link, and
 * for all traffic, if that agent ran without `--vxlan`. It announces this, so its neighbours and it keep their old
 * routes to each other. Only the packets between their pod gateways, which the agent uses for probes, take the link
 * in both directions. The trial ends when all neighbours have answered.
 *
 * The trial is recorded in the Node's agent annotation. It therefore survives a reboot, both ends of a path agree
 * on it, and agents that know nothing of trials respect it too.
 */
import { type Address, addressAt, type Family, hostPrefix } from "../../ip/index.ts";
import { agentInfoOf, agentLevel, type VxlanSupport } from "../facts/agent-info.ts";
import { locationOf } from "../facts/annotations.ts";
import { hasKey } from "../facts/mode.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { Route, Rule } from "../host-state.ts";
import { POLICY_TABLE, RULE_PRIORITY } from "../names.ts";
import type { NodeObject } from "../objects.ts";
import type { OwnHost } from "../options.ts";
import { DUAL_STACK_LEVEL, type NextHops, receivesVxlan } from "../overlay/next-hops.ts";
import type { Topology } from "../topology/topology.ts";
import { usableSources } from "./sources.ts";

/** A probe whose request and reply both travel over the VXLAN link. */
export interface VxlanProbe {
  readonly node: string;
  readonly source: Address;
  readonly target: Address;
}

export interface VxlanTrial {
  readonly probes: readonly VxlanProbe[];
  /** Some neighbour would switch to VXLAN, but its agent is too old to send its answer that way. */
  readonly awaitsUpgrade: boolean;
}

export interface VxlanTrialPlan {
  /** Undefined unless this host is on trial. */
  readonly trial?: VxlanTrial | undefined;
  /** For this host's probes, and for its answers to those of neighbours. */
  readonly routes: readonly Route[];
  readonly rules: readonly Rule[];
}

/** Which uses of the link are on trial. */
export interface VxlanTrials {
  readonly forIPv6: boolean;
  readonly forAll: boolean;
}

/**
 * The trials of an agent that finds this Node at its start. A new node has no old path to keep, unless its location
 * still uses one. An old Node beside newer ones proves nothing, because it may be a dead leftover.
 */
export function startingVxlanTrials(
  own: NodeObject,
  nodes: Iterable<NodeObject>,
  topologyLabel: string,
): VxlanTrials {
  const location = locationOf(own, topologyLabel);
  const examples = hasKey(own)
    ? [own]
    : [...nodes].filter((node) => hasKey(node) && locationOf(node, topologyLabel) === location);
  // A node that has no use for VXLAN answers no probes, and says nothing about the outcome of a trial.
  const tested = examples.filter((node) => agentInfoOf(node).vxlan.answersProbes);
  const all = (usesOldPath: (node: NodeObject) => boolean) =>
    examples.length > 0 && (tested.length > 0 ? tested : examples).every(usesOldPath);
  return {
    forIPv6: all((node) => agentLevel(node) < DUAL_STACK_LEVEL || agentInfoOf(node).vxlan.isOnTrial),
    forAll: all((node) => agentInfoOf(node).vxlan.forAll !== "active"),
  };
}

/** Whether the packets between the pod gateways of these two nodes may take another way than those of pods. */
export function sharesVxlanTrial({ vxlan: a }: NodeFacts, { vxlan: b }: NodeFacts): boolean {
  return a.isOnTrial || b.isOnTrial || sharesTrialForAll(a, b);
}

function sharesTrialForAll(a: VxlanSupport, b: VxlanSupport): boolean {
  return a.forAll !== undefined && b.forAll !== undefined && (a.forAll === "trial" || b.forAll === "trial");
}

export function planVxlanTrial({ ownNode }: Topology, nextHops: NextHops, host: OwnHost): VxlanTrialPlan {
  if (!ownNode?.vxlan.answersProbes) return { routes: [], rules: [] };
  const own = ownNode.vxlan;
  const withUsableSources = usableSources({ assigned: host.addresses, reachedDirectly: [] });
  const [routes, rules, probes]: [Route[], Rule[], VxlanProbe[]] = [[], [], []];
  let awaitsUpgrade = false;
  for (const node of nextHops.nodes) {
    const [forIPv6, forAll] = [nextHops.needsVxlanForIPv6(node), sharesTrialForAll(own, node.vxlan)];
    const hop = node !== ownNode && (forIPv6 || forAll) ? nextHops.overVxlan(node) : undefined;
    const probe = hop && probeTo(ownNode, node);
    if (hop === undefined || probe === undefined) continue;
    awaitsUpgrade ||= forIPv6 && receivesVxlan(node) && !node.vxlan.answersProbes;
    const isTested = (forIPv6 && own.isOnTrial) || (forAll && own.forAll === "trial");
    const isProbed = isTested && node.vxlan.answersProbes;
    if (isProbed) probes.push(probe);
    // The route to an old agent must be there before its successor's first probe. An answer that took the direct
    // route would hide a port that is closed in one direction.
    if (!isProbed && !forAll && !node.vxlan.isOnTrial && node.level >= DUAL_STACK_LEVEL) continue;
    const [from, to] = [hostPrefix(probe.source), hostPrefix(probe.target)];
    routes.push({
      kind: "unicast",
      destination: to,
      ...withUsableSources(hop),
      table: POLICY_TABLE,
      metric: 0,
    });
    rules.push({ priority: RULE_PRIORITY, from, to, table: POLICY_TABLE });
  }
  const isOnTrial = own.isOnTrial || own.forAll === "trial";
  return {
    routes,
    rules,
    trial: isOnTrial ? { probes, awaitsUpgrade: own.isOnTrial && awaitsUpgrade } : undefined,
  };
}

function probeTo(own: NodeFacts, node: NodeFacts): VxlanProbe | undefined {
  for (const family of [6, 4] as const) {
    const [source, target] = [podGateway(own, family), podGateway(node, family)];
    if (source && target) return { node: node.name, source, target };
  }
  return undefined;
}

function podGateway({ podCIDRs }: NodeFacts, family: Family): Address | undefined {
  const pods = podCIDRs.find((prefix) => prefix.family === family);
  return pods && addressAt(pods, 1);
}
