/** Builds the Kubernetes objects of a scenario: Nodes, Leases, Peers, and those that join clusters. */
import { internetAccess, type ResolvedHost } from "../scenario/addressing.ts";
import type { NodeRole, PeerRole } from "../scenario/scenario.ts";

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
 * The InternalIP is the LAN address, or the public address if there is none. An IPv6 address behind a router
 * accepts no inbound connections, so it is an InternalIP too, as with a dual-stack `--node-ip`.
 * @param now the time of the conditions, in RFC 3339
 */
export function nodeObject(host: ResolvedHost, role: NodeRole, now: string): ApiObject {
  const { publicAddress, publicAddress6 } = host;
  const internal = host.privateAddress?.split("/")[0] ?? publicAddress ?? publicAddress6;
  const type6 = internetAccess(host) === "router" ? "InternalIP" : "ExternalIP";
  const addresses = [
    { type: "InternalIP", address: internal },
    ...(publicAddress === undefined ? [] : [{ type: "ExternalIP", address: publicAddress }]),
    ...(publicAddress6 === undefined ? [] : [{ type: type6, address: publicAddress6 }]),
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
    spec: { podCIDR: role.podCIDR, podCIDRs: [role.podCIDR] },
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
  /** The persistent keepalive in seconds, for nodes behind NAT. @default 0 (disabled) */
  readonly keepalive?: number | undefined;
}

/** The namespace of the ClusterMesh, its Secrets and the controller's Lease. */
export const HUB_NAMESPACE = "clustermesh";

const MESH_NAME = "all";

const KUBECONFIG_KEY = "kubeconfig";

/** Builds the ClusterMesh. @param hub the name of the cluster that runs the controller */
export function meshObject(members: readonly ClusterRanges[], hub: string): ApiObject {
  const clusters = members.map(({ name, pods, services, tunnels, keepalive = 0 }) => ({
    name,
    ...(name === hub ? { local: true } : { kubeconfigSecretRef: { name, key: KUBECONFIG_KEY } }),
    allowedNetworks: [pods, services, tunnels],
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
