/** Builds the Kubernetes objects of a scenario: Nodes, Leases, Peers, the agents' pods, and those that join clusters. */
import { internetAccess, type ResolvedHost } from "../scenario/addressing.ts";
import { type NodeRole, type PeerRole, podCIDRsOf } from "../scenario/scenario.ts";

export interface ApiObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { readonly name: string; readonly [field: string]: unknown };
  readonly [field: string]: unknown;
}

/** Placeholders for `kubectl get nodes -o wide`, because the lab has no kubelet. */
const NODE_INFO = {
  architecture: "",
  bootID: "",
  containerRuntimeVersion: "none",
  kernelVersion: "shared with the host",
  kubeProxyVersion: "",
  kubeletVersion: "lab",
  machineID: "",
  operatingSystem: "linux",
  osImage: "network namespace",
  systemUUID: "",
};

/**
 * The InternalIPs are the LAN addresses, or the public address if there is none. An IPv6 address behind a router
 * accepts no inbound connections, so it is an InternalIP too, as with a dual-stack `--node-ip`.
 * @param now the time of the conditions, in RFC 3339
 */
export function nodeObject(host: ResolvedHost, role: NodeRole, now: string): ApiObject {
  const { publicAddress, publicAddress6 } = host;
  const lan = [host.privateAddress, host.privateAddress6].flatMap((address) => address?.split("/")[0] ?? []);
  const isBehindRouter = internetAccess(host) === "router";
  const internal = [
    ...(lan.length > 0 ? lan : [publicAddress ?? publicAddress6]),
    isBehindRouter ? publicAddress6 : undefined,
  ];
  const own = [publicAddress, isBehindRouter ? undefined : publicAddress6];
  const external = role.externalIP === undefined ? own : [role.externalIP];
  const addresses = [
    ...internal.flatMap((address) => (address === undefined ? [] : { type: "InternalIP", address })),
    ...external.flatMap((address) => (address === undefined ? [] : { type: "ExternalIP", address })),
    { type: "Hostname", address: host.name },
  ];
  return {
    apiVersion: "v1",
    kind: "Node",
    metadata: {
      name: host.name,
      labels: {
        "kubernetes.io/hostname": host.name,
        "kubernetes.io/os": "linux",
        ...region(host),
        ...role.labels,
      },
      annotations: { ...role.annotations },
    },
    spec: { podCIDR: role.podCIDR, podCIDRs: podCIDRsOf(role) },
    status: {
      addresses,
      nodeInfo: NODE_INFO,
      conditions: CONDITIONS.map((condition) => ({
        ...condition,
        lastHeartbeatTime: now,
        lastTransitionTime: now,
      })),
    },
  };
}

/** The conditions of a healthy node, with the kubelet's reasons. */
const CONDITIONS = [
  { type: "MemoryPressure", status: "False", reason: "KubeletHasSufficientMemory" },
  { type: "DiskPressure", status: "False", reason: "KubeletHasNoDiskPressure" },
  { type: "PIDPressure", status: "False", reason: "KubeletHasSufficientPID" },
  { type: "Ready", status: "True", reason: "KubeletReady" },
].map((condition) => ({ ...condition, message: "the lab has no kubelet; its host is up" }));

/** The kubelet's default. */
const LEASE_SECONDS = 40;

/** A node's heartbeat Lease, which `kubectl describe node` reads. @param now RFC 3339 with microseconds */
export function leaseObject(node: string, now: string): ApiObject {
  return {
    apiVersion: "coordination.k8s.io/v1",
    kind: "Lease",
    metadata: { name: node, namespace: "kube-node-lease" },
    spec: { holderIdentity: node, leaseDurationSeconds: LEASE_SECONDS, renewTime: now },
  };
}

/** The Peer has no endpoint, so it always initiates the handshake. */
export function peerObject(name: string, role: PeerRole, publicKey: string): ApiObject {
  return {
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "Peer",
    metadata: { name },
    spec: { allowedIPs: [...role.allowedIPs], publicKey, persistentKeepalive: role.persistentKeepalive ?? 0 },
  };
}

export const AGENT_NAMESPACE = "kube-system";

/** The name of the DaemonSet and of its service account, as in the chart. */
export const AGENT_NAME = "kilomesh";

const AGENT_LABELS = { "app.kubernetes.io/name": AGENT_NAME, "app.kubernetes.io/component": "agent" };

export function agentPodName(node: string): string {
  return `${AGENT_NAME}-${node}`;
}

/** Describes agents that the lab has started itself. No controller acts on it. */
export function agentDaemonSet(flags: readonly string[], nodeCount: number): ApiObject {
  const args = flags.map((flag) => flag.replace(/^--hostname=.*/, "--hostname=$(NODE_NAME)"));
  return {
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name: AGENT_NAME, namespace: AGENT_NAMESPACE, labels: AGENT_LABELS },
    spec: {
      selector: { matchLabels: AGENT_LABELS },
      template: { metadata: { labels: AGENT_LABELS }, spec: agentPodSpec(args) },
    },
    status: {
      desiredNumberScheduled: nodeCount,
      currentNumberScheduled: nodeCount,
      updatedNumberScheduled: nodeCount,
      numberAvailable: nodeCount,
      numberReady: nodeCount,
    },
  };
}

/** The status never changes, even if the agent stops. */
export function agentPod(node: string, address: string, flags: readonly string[]): ApiObject {
  const container = { name: "kg", image: "lab", ready: true, restartCount: 0, state: { running: {} } };
  return {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: agentPodName(node), namespace: AGENT_NAMESPACE, labels: AGENT_LABELS },
    spec: { ...agentPodSpec(flags), nodeName: node },
    status: {
      phase: "Running",
      podIP: address,
      conditions: [{ type: "Ready", status: "True" }],
      containerStatuses: [container],
    },
  };
}

function agentPodSpec(args: readonly string[]) {
  return {
    serviceAccountName: AGENT_NAME,
    hostNetwork: true,
    containers: [{ name: "kg", image: "lab", command: ["kg"], args }],
  };
}

function region(host: ResolvedHost): Record<string, string> {
  const location = host.site === undefined ? undefined : (host.site.location ?? host.site.name);
  if (location === undefined || host.site?.location === null) return {};
  return { "topology.kubernetes.io/region": location };
}

/** A member cluster's CIDRs, which must not overlap those of other members. */
export interface ClusterRanges {
  readonly name: string;
  readonly pods: string;
  readonly services: string;
  /** The WireGuard subnet, which its agents get as `--subnet`. */
  readonly tunnels: string;
  /** Additional networks, such as the pod range of the other family. */
  readonly more?: readonly string[] | undefined;
  /** The persistent keepalive in seconds, for nodes behind NAT. @default 0 (disabled) */
  readonly keepalive?: number | undefined;
}

/** The namespace of the ClusterMesh, its Secrets and the controller's Lease. */
export const HUB_NAMESPACE = "clustermesh";

const MESH_NAME = "all";

const KUBECONFIG_KEY = "kubeconfig";

/** Builds the ClusterMesh. @param hub the name of the cluster that runs the controller */
export function meshObject(members: readonly ClusterRanges[], hub: string): ApiObject {
  const clusters = members.map(({ name, pods, services, tunnels, more = [], keepalive = 0 }) => ({
    name,
    ...(name === hub ? { local: true } : { kubeconfigSecretRef: { name, key: KUBECONFIG_KEY } }),
    allowedNetworks: [pods, services, tunnels, ...more],
    wireguardCIDR: tunnels,
    ...(keepalive > 0 && { persistentKeepalive: keepalive }),
  }));
  return {
    apiVersion: "kilo.squat.ai/v1alpha1",
    kind: "ClusterMesh",
    metadata: { name: MESH_NAME, namespace: HUB_NAMESPACE },
    spec: { clusters },
  };
}

/** The Secret with which the controller connects to a member cluster. */
export function credentialSecret(cluster: string, kubeconfig: string): ApiObject {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: cluster, namespace: HUB_NAMESPACE },
    stringData: { [KUBECONFIG_KEY]: kubeconfig },
  };
}
