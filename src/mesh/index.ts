/**
 * The planner: computes the desired state of one host from Node and Peer objects. This module is pure.
 *
 * It has four stages:
 * 1. `facts` parses the objects and decides which are ready.
 * 2. `topology` builds segments, leaders and candidate routes in the same way as Kilo.
 * 3. `plan` resolves conflicts and produces a `HostState`.
 * 4. `changes` compares that with the observed state.
 *
 * It guarantees that:
 * - The same objects give the same plan, in any order.
 * - An invalid object affects only itself and is reported in `problems`.
 * - No two peers of a device share a key or a prefix. The older object keeps it.
 * - Traffic to a mesh address without a mesh route is dropped, never sent unencrypted.
 * - No prefix of a Peer or a location captures a tunnel endpoint, the API server or a local network.
 *   `kilo-compatibility.ts` lists the exceptions for a mesh that has Kilo agents.
 * - After the changes are applied, the next diff is empty.
 */
export * from "./access/list.ts";
export { limitedPeers } from "./access/order.ts";
export { type Access, accessOf } from "./access/plan.ts";
export { type BlockList, EMPTY_BLOCK_LIST } from "./blocked/list.ts";
export * from "./blocked/recover.ts";
export * from "./blocked/release-requests.ts";
export * from "./changes/apply.ts";
export * from "./changes/boot-block.ts";
export {
  diffHost,
  diffHostInSteps,
  isEmptyChange,
  routeKey,
  ruleKey,
  withoutRemovals,
} from "./changes/diff.ts";
export * from "./changes/startup.ts";
export * from "./changes/takeover.ts";
export * from "./facts/acceptance.ts";
export * from "./facts/agent-info.ts";
export * from "./facts/annotation-meanings.ts";
export {
  ANNOTATIONS,
  annotationsOf,
  type Granularity,
  isNoneValue,
  lastSeenOf,
  locationOf,
  readGranularity,
  readWithheldKey,
} from "./facts/annotations.ts";
export * from "./facts/check-in-pause.ts";
export * from "./facts/discover-addresses.ts";
export type { LearnedEndpoint } from "./facts/discovered-endpoints.ts";
export { parseNode } from "./facts/mesh.ts";
export * from "./facts/mode.ts";
export * from "./facts/node.ts";
export * from "./facts/node-addresses.ts";
export * from "./facts/own-annotations.ts";
export * from "./facts/peer.ts";
export * from "./facts/peer-gateways.ts";
export { formatTime, type ReadyNode, type ReadyPeer, whyPeerNotReady } from "./facts/readiness.ts";
export { type Claimant, compareAge, compareSeniority } from "./facts/seniority.ts";
export * from "./facts/vouching.ts";
export * from "./graph/formats.ts";
export { defaultLayout, maxLinks, meshGraph } from "./graph/model.ts";
export * from "./group-by.ts";
export { hashText } from "./hash.ts";
export * from "./host-changes.ts";
export * from "./host-state.ts";
export * from "./kilo-compatibility.ts";
export { memoizeByIdentity } from "./memoize.ts";
export * from "./names.ts";
export * from "./objects.ts";
export * from "./options.ts";
export { overlayOf } from "./overlay/index.ts";
export { linkLocalOf, needsVxlan } from "./overlay/next-hops.ts";
export * from "./paths/leaders.ts";
export * from "./paths/replan.ts";
export type { PathChange } from "./paths/table.ts";
export * from "./plan/accept-rules.ts";
export * from "./plan/agent.ts";
export { apiServerAttempt } from "./plan/api-server-path.ts";
export { awaitsDiscovery } from "./plan/device.ts";
export type { NestedPrefix, UnresolvedName } from "./plan/diagnostics.ts";
export * from "./plan/exceptions.ts";
export * from "./plan/external-peer.ts";
export { describeForeignRouting } from "./plan/foreign-routing.ts";
export type { ForwardedPacket } from "./plan/forwarded.ts";
export { autoMtu, configuredMtu, innerMtu, MIN_MTU, PADDING, routeMtu } from "./plan/mtu.ts";
export { peerRouteProblems } from "./plan/peer-routes.ts";
export { type Plan, planHost, resolveMesh } from "./plan/plan.ts";
export { relayedLeaders } from "./plan/relays.ts";
export type { StaleNode } from "./plan/stale-nodes.ts";
export {
  sharesVxlanTrial,
  startingVxlanTrials,
  type VxlanProbe,
  type VxlanTrial,
  type VxlanTrials,
} from "./plan/vxlan-trial.ts";
export * from "./problems.ts";
export * from "./steps.ts";
export { requestedLocationIPs } from "./topology/allowed-location-ips.ts";
export type { EndpointCandidate, EndpointChoice } from "./topology/endpoint-candidates.ts";
export * from "./topology/gateways.ts";
export { type SegmentWithLeader, segmentLeaders } from "./topology/leader.ts";
export { compareBytes } from "./topology/order.ts";
export { isRelayAddress, relayBlocks, relayPaths } from "./topology/relays.ts";
export { servesPeer, servingGateway } from "./topology/serving.ts";
export {
  hasTunnels,
  ownGateway,
  type RemoteEnd,
  remoteEnds,
  remoteEndsByKey,
  remoteSegments,
  type Segment,
  standbyTunnels,
  type Topology,
} from "./topology/topology.ts";
