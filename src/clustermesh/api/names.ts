/** Names that clustermesh leaves in clusters. Contract with the kilo-clustermesh-operator (clustermesh-operator.md §2, §8, §21) where it has them too. */

export const CLUSTER_MESH_GROUP = "kilo.squat.ai";
export const CLUSTER_MESH_VERSION = "v1alpha1";

/** Finalizer of a ClusterMesh: its Peers in other clusters go first. */
export const FINALIZER = "kilo-clustermesh.io/cleanup";

/** Agents go by them too, so they stand in `mesh`. */
export { CLUSTERMESH_LABELS as PEER_LABELS } from "../../mesh/index.ts";

/** Node annotation that only clustermesh reads: where other clusters reach the node. */
export const CLUSTERMESH_ENDPOINT = "kilo.squat.ai/clustermesh-endpoint";

/** Who owns the fields that we apply to a Peer. */
export const FIELD_MANAGER = "kilomesh-clustermesh";

/** Annotation of a ClusterMesh: names of entries, separated by commas, whose Peers may go all at once (see the shrink guard). */
export const CONFIRM_REMOVAL = "kilomesh.io/confirm-removal";

/** The old operator's Lease. Ours holds it too, so that old and new never run at once. */
export { CONTROLLER_LEASE as LEASE } from "../../api/index.ts";

/**
 * Annotation of a ClusterMesh: the clusters that may hold Peers of it, also those whose entries are gone, as `local` or `SECRET/KEY` with blanks
 * between.
 */
export const CLUSTERS = "kilomesh.io/clusters";

/** Whose join it was, on everything that it made: another hub with a mesh of the same name must not take it over. */
export const JOINED_BY = "kilomesh.io/joined-by";

/** On a Secret with a kubeconfig: the cluster that it is for, by the UID of its namespace kube-system. */
export const CLUSTER_UID = "kilomesh.io/cluster-uid";

/** On a Secret with a kubeconfig: the command that joins the cluster anew, for when its token has ended. */
export const REJOIN = "kilomesh.io/rejoin";

/** What people may write on a Node or ClusterMesh, and what is written there by itself. docs/reference/annotations.md is made of it. */
export const CLUSTERMESH_ANNOTATIONS = [
  {
    annotation: CLUSTERMESH_ENDPOINT,
    on: "Node",
    writer: "admin",
    example: "203.0.113.7:51820",
    meaning: "Where other clusters call the node, before `kilo.squat.ai/force-endpoint` and its ExternalIP.",
  },
  {
    annotation: CONFIRM_REMOVAL,
    on: "ClusterMesh",
    writer: "admin",
    example: "cluster-b",
    meaning:
      "Clusters, separated by commas, whose Peers may go all at once, one time: then the controller takes the name out. Set it by hand: a GitOps tool would put it back, and it would count again.",
  },
  {
    annotation: CLUSTERS,
    on: "ClusterMesh",
    writer: "controller",
    example: "local cluster-b-kubeconfig/kubeconfig",
    meaning: "The clusters that may hold Peers of the object, also those whose entries are gone.",
  },
] as const;
