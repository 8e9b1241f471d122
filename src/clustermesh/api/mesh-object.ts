/** The ClusterMesh object as it comes over the wire (clustermesh-operator.md §2, and what we added to it). Structural; nothing is checked here. */

/** Most clusters of a mesh, and networks of a cluster. The API server refuses a definition whose rules could cost more than it grants: these it takes. */
export const MOST_CLUSTERS = 128;
export const MOST_NETWORKS = 64;

/** Where an entry names no `topologyLabel`: as Kilo's agents have it (kilo.md §1.1). */
export const DEFAULT_TOPOLOGY_LABEL = "topology.kubernetes.io/region";

export interface ClusterMeshObject {
  readonly apiVersion?: string | undefined;
  readonly kind?: string | undefined;
  readonly metadata: {
    readonly name: string;
    readonly namespace?: string | undefined;
    readonly uid?: string | undefined;
    readonly generation?: number | undefined;
    readonly resourceVersion?: string | undefined;
    /** RFC 3339. */
    readonly creationTimestamp?: string | undefined;
    readonly deletionTimestamp?: string | undefined;
    readonly finalizers?: readonly string[] | undefined;
    readonly labels?: Readonly<Record<string, string>> | undefined;
    readonly annotations?: Readonly<Record<string, string>> | undefined;
  };
  readonly spec?: ClusterMeshSpec | undefined;
  readonly status?: ClusterMeshStatus | undefined;
}

export interface ClusterMeshSpec {
  readonly clusters: readonly ClusterEntry[];
  /** Refuse every address outside `allowedNetworks`, also single ones of nodes (W2). @default false */
  readonly strictNetworks?: boolean | undefined;
}

/** One member cluster. */
export interface ClusterEntry {
  readonly name: string;
  /** The cluster in which the controller runs. @default false */
  readonly local?: boolean | undefined;
  /** Secret in the namespace of the ClusterMesh, and the key in it that holds a kubeconfig. */
  readonly kubeconfigSecretRef?: { readonly name: string; readonly key: string } | undefined;
  /** CIDRs that the cluster may announce: pods, tunnel addresses, services, host networks. */
  readonly allowedNetworks: readonly string[];
  /** UDP port of endpoints that are made of an ExternalIP. @default 51820 */
  readonly wireguardPort?: number | undefined;
  /** Seconds; 0 is off. The highest of all entries holds for the whole mesh. @default 0 */
  readonly persistentKeepalive?: number | undefined;
  /** Node label that names the location, as the cluster's agents have it. @default topology.kubernetes.io/region */
  readonly topologyLabel?: string | undefined;
  /** Pool of tunnel addresses, the agents' `--subnet`. @default what the nodes' `wireguard-ip` annotations say */
  readonly wireguardCIDR?: string | undefined;
}

export interface Condition {
  readonly type: string;
  readonly status: "True" | "False" | "Unknown";
  readonly reason: string;
  readonly message: string;
  /** RFC 3339; changes only with `status`. */
  readonly lastTransitionTime: string;
  readonly observedGeneration?: number | undefined;
}

export interface ClusterMeshStatus {
  /** Members whose Peers stand everywhere, of all: `2/3`. A column of `kubectl get`, which cannot count. */
  readonly clustersReady?: string | undefined;
  /** Peers that stand as wanted, of all that are wanted, over all targets: `24/24`. */
  readonly peersReady?: string | undefined;
  readonly conditions?: readonly Condition[] | undefined;
  readonly clusters?: readonly ClusterStatus[] | undefined;
}

/** What is known of one member. The fields up to `skippedNodes` are the old operator's. */
export interface ClusterStatus {
  readonly name: string;
  /** Peers that stand for this cluster in each of the others. */
  readonly registeredPeers: number;
  readonly skippedNodes: number;
  /** Of `allowedNetworks`, those that are this mesh's: a claim recorded here beats a new one of another mesh. */
  readonly networks?: readonly string[] | undefined;
  /** The node whose Peer carries networks that belong to no single node, e.g. services. */
  readonly anchor?: string | undefined;
  /** Who leads each location, as last agreed between our rule and the cluster's own agents. */
  readonly leaders?: readonly { readonly location: string; readonly node: string }[] | undefined;
  readonly conditions?: readonly Condition[] | undefined;
  /** What was left out and why, by reason. */
  readonly problems?: readonly StatusProblem[] | undefined;
  /** One for each cluster that holds Peers of this one. */
  readonly targets?: readonly TargetStatus[] | undefined;
}

export interface StatusProblem {
  readonly reason: string;
  readonly count: number;
  /** The first of them, in one sentence. */
  readonly message: string;
}

/** What stands in one target for one source. */
export interface TargetStatus {
  readonly name: string;
  readonly peers: number;
  /** RFC 3339: when all that is wanted last stood there, and something had changed before. */
  readonly synced?: string | undefined;
  /** Peers that would have gone all at once, and wait (see the shrink guard). */
  readonly held?: number | undefined;
  /** What failed last; absent while nothing fails. */
  readonly error?: string | undefined;
}
