/** Plans an agent's own host together with the annotations of its Node. The two depend on each other. */
import type { Liveness } from "../../health/index.ts";
import { type InterfaceAddress, parseInterfaceAddress } from "../../ip/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import {
  agentInfoOf,
  claimEpochIn,
  FAILOVER_LEVEL,
  formatAgentInfo,
  type OwnAgentInfo,
  recordedClaim,
} from "../facts/agent-info.ts";
import { ANNOTATIONS, annotationsOf, locationOf } from "../facts/annotations.ts";
import { mayPause } from "../facts/check-in-pause.ts";
import type { DiscoveredAddresses } from "../facts/discover-addresses.ts";
import { readDiscoveredEndpoints } from "../facts/discovered-endpoints.ts";
import { meshMode } from "../facts/mode.ts";
import {
  type AnnotationPatch,
  checkInPatch,
  type OwnAnnotations,
  ownAddresses,
  ownAnnotationPatch,
  withAnnotations,
} from "../facts/own-annotations.ts";
import type { Mode } from "../kilo-compatibility.ts";
import type { NodeObject } from "../objects.ts";
import type { PlanInput } from "../options.ts";
import type { Steps } from "../steps.ts";
import { ownGateway } from "../topology/topology.ts";
import { isApiServerStale, shouldBypassMesh } from "./api-server-path.ts";
import { planMember } from "./clone.ts";
import { detectsNat } from "./nat.ts";
import type { Plan } from "./plan.ts";
import { relayedLeaders } from "./relays.ts";

export interface AgentSelf {
  readonly publicKey: PublicKey;
  readonly discovered: DiscoveredAddresses;
  /** The plan adds NAT, the gateway claim and the number of relayed leaders. */
  readonly agent: OwnAgentInfo;
  readonly cniCompatibilityIP?: InterfaceAddress | undefined;
  /** Whether the last contact with the API server bypassed the mesh. */
  readonly lastContactBypassedMesh?: boolean | undefined;
}

export interface AgentPlan {
  /** Computed as if `patch` were already applied, so that a new node joins in its first reconcile. */
  readonly plan: Plan;
  /** Undefined if the Node is up to date or does not exist. */
  readonly patch: AnnotationPatch | undefined;
  /** The version to check in with. */
  readonly version: string;
  /** See `CheckIn`. */
  readonly pauseTag?: string | undefined;
}

export function* planAgent(input: PlanInput, self: AgentSelf, planner = planMember): Steps<AgentPlan> {
  const own = input.nodes.find(({ metadata }) => metadata.name === input.hostname);
  if (own === undefined)
    return { plan: (yield* planner(input)).plan, patch: undefined, version: formatAgentInfo(self.agent) };

  const location = locationOf(own, input.options.topologyLabel) ?? "";
  const previous = agentInfoOf(own);
  // A claim on the Node outlives the agent, unless an agent without failover has run since.
  const recorded = previous.level >= FAILOVER_LEVEL ? claimEpochIn(previous, location) : 0;
  const versionFor = (isBehindNat: boolean, epoch: number, relayed = 0) =>
    formatAgentInfo({
      ...self.agent,
      isBehindNat,
      claim: recordedClaim(epoch, location),
      relayedLeaders: self.agent.relayedLeaders === undefined ? undefined : relayed,
    });
  const checkIn = {
    now: input.now,
    version: versionFor(previous.isBehindNat, recorded, previous.relayedLeaders),
  };
  // The endpoint to announce depends on the mode, which depends on this agent's own annotations.
  const provisional = ownAnnotationPatch(own, announcement(input, self, own, "kilo"), checkIn) ?? {};
  const mode = meshMode(replaceNode(input.nodes, withAnnotations(own, provisional)));
  const announced = announcement(input, self, own, mode);
  // This agent knows that it is alive, even if its check-ins fail, so it never excludes its own node.
  const overlay = { ...ownAnnotationPatch(own, announced, checkIn), ...checkInPatch(checkIn) };
  const checkedIn = {
    ...input,
    liveness: input.liveness && withNodeAlive(input.liveness, input.hostname),
    nodes: replaceNode(input.nodes, withAnnotations(own, overlay)),
  };
  yield;
  const path = {
    publicKey: self.publicKey,
    internalIP: announced.internalIP,
    lastContactBypassedMesh: self.lastContactBypassedMesh ?? false,
    isServerStale: isApiServerStale(checkedIn, mode),
  };
  const { plan, keyAnnotation = self.publicKey } = yield* planner({
    ...checkedIn,
    own: { ...input.own, apiServerBypassesMesh: shouldBypassMesh(own, path, input) },
  });

  const { wireguardIP, discoveredEndpoints } = plan.published;
  const desired = { ...announced, publicKey: keyAnnotation, wireguardIP, discoveredEndpoints };
  const epoch = plan.topology.hasFailover ? Math.max(recorded, input.claims?.get(input.hostname) ?? 0) : 0;
  const isBehindNat = plan.ready ? detectsNat(plan.topology, input.own) : previous.isBehindNat;
  // Only standbys read the number, to compare it with their own.
  const relayed = plan.leader && ownGateway(plan.topology) ? relayedLeaders(plan.topology) : 0;
  const version = versionFor(isBehindNat, epoch, relayed);
  const pauseTag =
    self.agent.offersPause && mayPause(checkedIn.nodes, input.peers) ? own.kubeletTag : undefined;
  return {
    plan,
    patch: ownAnnotationPatch(own, desired, { ...checkIn, version, pauseTag }),
    version,
    pauseTag,
  };
}

/** The desired annotations before planning. Those that depend on the plan keep their current values. */
function announcement(input: PlanInput, self: AgentSelf, own: NodeObject, mode: Mode): OwnAnnotations {
  const annotations = annotationsOf(own);
  return {
    ...ownAddresses(own, self.discovered, input.options.port, mode),
    publicKey: self.publicKey,
    wireguardIP: parseInterfaceAddress(annotations[ANNOTATIONS.wireguardIP] ?? ""),
    discoveredEndpoints: readDiscoveredEndpoints(annotations[ANNOTATIONS.discoveredEndpoints] ?? "") ?? [],
    granularity: input.options.granularity,
    cniCompatibilityIP: self.cniCompatibilityIP,
  };
}

function withNodeAlive(liveness: Liveness, name: string): Liveness {
  return { ...liveness, isAlive: (node, timing) => node.name === name || liveness.isAlive(node, timing) };
}

function replaceNode(nodes: readonly NodeObject[], own: NodeObject): NodeObject[] {
  return nodes.map((node) => (node.metadata.name === own.metadata.name ? own : node));
}
