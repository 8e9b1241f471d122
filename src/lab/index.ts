/**
 * The lab runs a mesh on one machine. It builds the sites, NAT routers, hosts and pods of a scenario from
 * network namespaces, runs real `kg` processes and CNI plugins in them, and injects faults.
 *
 * Each host has its own network, processes, host name and mounts. The machine's network is not changed.
 * Namespaces are unnamed, so nothing outlives the lab, even after an error, Ctrl-C or SIGKILL.
 *
 * The lab needs root and the programs listed in preflight.ts, which names the Debian package of any that is
 * missing. The clock fault also needs faketime.
 */

export { type ApiKind, apiKindFromEnvironment } from "./control-plane/api-server.ts";
export type { Cluster } from "./control-plane/cluster.ts";
export { type JoinedClusters, joinClusters } from "./control-plane/join-clusters.ts";
export {
  type ClusterEnds,
  crossesClusterBoundary,
  pathsAmong,
  startClusterEnds,
} from "./demo/cluster-ends.ts";
export { CLUSTER_RANGES, CLUSTERS } from "./demo/clusters-scenario.ts";
export { DEMO, DEMO_KG_FLAGS } from "./demo/scenario.ts";
export { LabError, ScenarioError } from "./errors.ts";
export { applyFault, type FaultSpec, type Heal } from "./faults/index.ts";
export type { LabHost } from "./hosts/host.ts";
export { connectPeers, keepPeersConnected } from "./hosts/peers/connect.ts";
export type { Pod } from "./hosts/pod.ts";
export { Lab, type LabOptions } from "./lab.ts";
export { detectWireguard } from "./preflight.ts";
export type { Capture } from "./probes/capture.ts";
export { fingerprint, waitUntilConverged } from "./probes/convergence.ts";
export { type Disruption, measureDisruption, waitForTraffic } from "./probes/disruption.ts";
export { observeLeader, readFailoverStatus, readRelays, waitForStandby } from "./probes/failover.ts";
export {
  allPairs,
  type CheckedPath,
  checkPaths,
  checkTransfers,
  crossPairs,
  describeFailures,
  type Path,
  type PathEnd,
  waitForAnswers,
  waitForPaths,
  waitUntilClosed,
} from "./probes/paths.ts";
export { type SettleOptions, waitUntilReady, waitUntilSettled } from "./probes/settle.ts";
export type { StreamResult } from "./probes/stream-result.ts";
export { findLeaks, isNeighbourCheckReply, type MeshPlan, meshPrefixes } from "./run/inspect/leaks.ts";
export type { Scenario } from "./scenario/scenario.ts";
export { scaledTimeout } from "./wait.ts";
