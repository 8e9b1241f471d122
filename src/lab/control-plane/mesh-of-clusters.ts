/** The objects that join clusters: one ClusterMesh, and a Secret for each cluster but the hub. Pure. */
import type { ApiObject } from "./objects.ts";

/** What a cluster brings along: ranges that no other one has. */
export interface ClusterRanges {
  readonly name: string;
  readonly pods: string;
  readonly services: string;
  /** Pool of tunnel addresses: `--subnet` of its agents. */
  readonly tunnels: string;
  /** Seconds between keepalives that its nodes need, as those behind NAT do. @default 0, off */
  readonly keepalive?: number | undefined;
}

/** Where the objects and the controller's Lease are. */
export const HUB_NAMESPACE = "clustermesh";

const MESH_NAME = "all";

/** Key of the kubeconfig in a Secret. */
const KUBECONFIG_KEY = "kubeconfig";

/** The ClusterMesh of these clusters. @param hub name of the one in which the controller runs */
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

/** What lets the hub into a cluster. */
export function credentialSecret(cluster: string, kubeconfig: string): ApiObject {
  return {
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: cluster, namespace: HUB_NAMESPACE },
    stringData: { [KUBECONFIG_KEY]: kubeconfig },
  };
}
