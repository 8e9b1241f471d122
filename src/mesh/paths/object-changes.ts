/** Reads a changed Node or Peer as a change of endpoints. Undefined means that more than that changed. */
import { type Address, isPublic, isPublicForKilo } from "../../ip/index.ts";
import { type Endpoint, type PublicKey, type SocketEndpoint, sameEndpoint } from "../../wireguard/index.ts";
import { ANNOTATIONS, annotationsOf } from "../facts/annotations.ts";
import { parseNode } from "../facts/mesh.ts";
import type { NodeContext, NodeFacts } from "../facts/node.ts";
import { peerFacts } from "../facts/peer.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { NodeObject, PeerObject } from "../objects.ts";
import { isSegment } from "../plan/ownership.ts";
import type { Plan } from "../plan/plan.ts";
import { selectGateways } from "../topology/gateways.ts";
import { segmentName } from "../topology/segments.ts";
import type { Segment } from "../topology/topology.ts";
import { areHarmless, type EndpointChange, type EndpointContext } from "./endpoints.ts";
import { isSame } from "./same.ts";
import { findByName } from "./table.ts";

export interface ObjectChange<Kind> {
  readonly previous: Kind;
  readonly object: Kind;
}

export interface ObjectContext extends EndpointContext {
  readonly parsing: NodeContext;
}

type Change = Omit<EndpointChange, "tunnels">;

export function readNodeChange(
  { previous, object }: ObjectChange<NodeObject>,
  plan: Plan,
  context: ObjectContext,
): Change | undefined {
  if (!isSame(readDirectly(previous), readDirectly(object))) return undefined;
  const [before, after] = [parseNode(previous, context.parsing), parseNode(object, context.parsing)];
  const { name, lastSeen, endpoints, externalEndpoints, discoveredEndpoints, isCordoned } = after.facts;
  const fields = { endpoints, externalEndpoints, discoveredEndpoints, isCordoned };
  const addresses = ({ externalEndpoints }: NodeFacts) => externalEndpoints.map(({ address }) => address);
  const isSupported =
    isSame(before.problems, after.problems) &&
    isSame({ ...before.facts, ...fields, lastSeen }, after.facts) &&
    isSame(addresses(before.facts), addresses(after.facts));
  if (!isSupported) return undefined;
  if (isSame({ ...before.facts, lastSeen }, after.facts)) return { keys: [] };

  const { topology } = plan;
  const segment = findByName(topology.segments, segmentName(after.facts, topology.granularity));
  const old = findByName(segment?.members ?? [], name);
  if (segment === undefined || old === undefined) return undefined;
  const node = { ...old, ...fields };
  const owner = withNode(segment, node);
  context.dependencies.addNode(node, owner);
  const hasMoved = !isSame(old.endpoints, endpoints);
  const reports = changedReports(old, node);
  const isHarmless =
    (!hasMoved || isHarmlessMove(old, node, plan, context)) &&
    (old.isCordoned === isCordoned || keepsGateways(owner, node, plan, context)) &&
    [...reports].every(([key, endpoint]) => isHarmlessReport(key, endpoint?.address, plan, context));
  return isHarmless ? { owner, keys: [...(hasMoved ? [node.publicKey] : []), ...reports.keys()] } : undefined;
}

export function readPeerChange(
  { previous, object }: ObjectChange<PeerObject>,
  { topology, mode }: Plan,
  { input: { accepts } }: ObjectContext,
): Change | undefined {
  const [before, after] = [peerFacts(previous, accepts, mode), peerFacts(object, accepts, mode)];
  const { name, endpoint, persistentKeepalive } = after.facts;
  const fields = { endpoint, persistentKeepalive };
  const areAddresses = before.facts.endpoint?.kind === "address" && endpoint?.kind === "address";
  const isSupported =
    isSame(before.problems, after.problems) &&
    isSame({ ...before.facts, ...fields }, after.facts) &&
    (areAddresses || sameEndpoint(before.facts.endpoint, endpoint));
  if (!isSupported) return undefined;
  if (isSame(before.facts, after.facts)) return { keys: [] };
  const old = findByName(topology.peers, name);
  return old && { owner: { ...old, facts: { ...old.facts, ...fields } }, keys: [old.facts.publicKey] };
}

function withNode(segment: Segment, node: ReadyNode): Segment {
  const replace = (each: ReadyNode) => (each.name === node.name ? node : each);
  return {
    ...segment,
    members: segment.members.map(replace),
    leader: replace(segment.leader),
    elected: replace(segment.elected),
    gateways: segment.gateways.map((gateway) => ({ ...gateway, node: replace(gateway.node) })),
    ends: segment.ends.map((end) => ({ ...end, node: replace(end.node) })),
  };
}

/** An endpoint that two nodes announce is reported as a problem. */
function isHarmlessMove(old: ReadyNode, node: ReadyNode, plan: Plan, context: ObjectContext): boolean {
  const both = [...old.endpoints, ...node.endpoints];
  const addresses = both.flatMap((endpoint) => (endpoint.kind === "address" ? endpoint.address : []));
  return (
    ranksTheSame(old.endpoints[0], node.endpoints[0]) &&
    areHarmless(addresses, plan, context) &&
    !both.some((endpoint) => context.dependencies.isAnnouncedBySeveral(endpoint))
  );
}

/** Whether the node neither is nor becomes a gateway, and so has no handover to start. */
function keepsGateways(
  segment: Segment,
  node: ReadyNode,
  { topology }: Plan,
  { input }: ObjectContext,
): boolean {
  const { leader, ranked } = selectGateways(segment.members, { ...input, ...topology });
  const gateways = segment.gateways.map((gateway) => gateway.node);
  return leader !== node && !gateways.includes(node) && isSame(ranked, gateways);
}

/**
 * Where others see this location decides the candidates and keepalives of all its tunnels. A report of another
 * node's address would entangle the two.
 */
function isHarmlessReport(
  publicKey: PublicKey,
  address: Address | undefined,
  { topology }: Plan,
  { dependencies }: ObjectContext,
): boolean {
  if (publicKey === topology.ownNode?.publicKey || publicKey === topology.own?.leader.publicKey) return false;
  if (address === undefined || !dependencies.isInRoutedRange(address)) return true;
  const hasAddress = (node: ReadyNode) =>
    node.publicKey === publicKey && node.hosts.some(({ base }) => base.text === address.text);
  return dependencies
    .ownersOf([publicKey], topology)
    .some((owner) => isSegment(owner) && owner.members.some(hasAddress));
}

/** The keys whose reported endpoint differs, each with the new one. */
function changedReports(before: NodeFacts, after: NodeFacts): Map<PublicKey, SocketEndpoint | undefined> {
  const changed = new Map<PublicKey, SocketEndpoint | undefined>();
  const old = new Map(before.discoveredEndpoints.map(({ publicKey, endpoint }) => [publicKey, endpoint]));
  for (const { publicKey, endpoint } of after.discoveredEndpoints) {
    if (!sameEndpoint(old.get(publicKey), endpoint)) changed.set(publicKey, endpoint);
    old.delete(publicKey);
  }
  for (const publicKey of old.keys()) changed.set(publicKey, undefined);
  return changed;
}

/** The parts of a Node that the planner also reads from the object, and not only from its facts. */
function readDirectly(node: NodeObject) {
  const annotations = Object.entries(annotationsOf(node)).filter(
    ([name]) =>
      name === ANNOTATIONS.key ||
      name === ANNOTATIONS.location ||
      !/^(kilo\.squat\.ai|kilomesh\.io)\//.test(name),
  );
  return [Object.fromEntries(annotations), node.metadata.labels, node.status];
}

/** Elections and the sample of path MTUs look only at the kind of an endpoint's address. */
function ranksTheSame(before: Endpoint | undefined, after: Endpoint | undefined): boolean {
  if (before?.kind !== "address" || after?.kind !== "address") return isSame(before, after);
  const kindOf = (address: Address) => [address.family, isPublic(address), isPublicForKilo(address)];
  return isSame(kindOf(before.address), kindOf(after.address));
}
