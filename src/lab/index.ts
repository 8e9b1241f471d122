/**
 * lab: a mesh on one machine. Places, NATs, hosts, pods and faults, made of network namespaces, with real `kg` processes in them.
 *
 * Promises: a scenario is a short description, and the lab builds all of it in well under a second; hosts see their own network, processes,
 * names and files and nothing of each other or of the machine; pods are attached by the real CNI plugins. Nothing has a name on the machine
 * and nothing outlives the lab: not on an error, not on Ctrl-C, not when it is killed. The machine's own network is not touched.
 *
 * Needs root, bash, iproute2, nftables, util-linux, ping, openssl, wg (wireguard-tools) and the CNI plugins bridge, host-local and portmap; a
 * wireguard-go unless the kernel serves WireGuard; for streams of pings fping, for captures tcpdump; for some faults iptables, conntrack or
 * faketime. What is missing is named before anything is built, with its Debian package. `kubectl` is for people and tests only.
 */

export type { Cluster } from "./control-plane/cluster.ts";
export { type JoinedClusters, joinClusters } from "./control-plane/join-clusters.ts";
export { CLUSTER_RANGES, CLUSTERS } from "./demo/clusters-scenario.ts";
export { DEMO, DEMO_KG_FLAGS } from "./demo/scenario.ts";
export { crossesBorder, pathsAmong, type Side, startSide } from "./demo/sides.ts";
export { LabError, ScenarioError } from "./errors.ts";
export { applyFault, type FaultSpec, type Heal } from "./faults/index.ts";
export type { LabHost } from "./hosts/host.ts";
export { connectPeers } from "./hosts/peers/connect.ts";
export { keepPeersConnected } from "./hosts/peers/keep-peers.ts";
export type { Pod } from "./hosts/pod.ts";
export { Lab, type LabOptions } from "./lab.ts";
export { wireguardOfThisMachine } from "./preflight.ts";
export type { Capture } from "./probes/capture.ts";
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
export { fingerprint, waitUntilStill } from "./probes/still.ts";
export type { StreamResult } from "./probes/stream-result.ts";
export { type MeshPlan, meshPrefixes, packetsInClear } from "./run/in-clear.ts";
export type { Scenario } from "./scenario/scenario.ts";
export { patient } from "./wait.ts";
