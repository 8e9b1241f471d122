/** Names stored in clusters. Those shared with kilo-clustermesh-operator must match it, for upgrades. */
import { PEER_ANNOTATIONS } from "../../mesh/index.ts";
import { EXPORTED_KEYS } from "../services/api/names.ts";

export const CLUSTER_MESH_GROUP = "kilo.squat.ai";
export const CLUSTER_MESH_VERSION = "v1alpha1";

/** Keeps a deleted ClusterMesh until its Peers have been removed from the member clusters. */
export const FINALIZER = "kilo-clustermesh.io/cleanup";

/** Defined in `mesh`, because the agents read these labels too. */
export { CLUSTERMESH_LABELS as PEER_LABELS } from "../../mesh/index.ts";

/** Node annotation with the endpoint that other clusters use. The agents do not read it. */
export const CLUSTERMESH_ENDPOINT = "kilo.squat.ai/clustermesh-endpoint";

/** The server-side apply field manager. */
export const FIELD_MANAGER = "kilomesh-clustermesh";

/** ClusterMesh annotation: comma-separated entry names whose Peers may bypass the shrink guard. */
export const CONFIRM_REMOVAL = "kilomesh.io/confirm-removal";

/** The same Lease as kilo-clustermesh-operator's, so that the two controllers never write at once. */
export { CONTROLLER_LEASE as LEASE } from "../../api/index.ts";

/**
 * ClusterMesh annotation that lists the clusters that may contain its Peers, including clusters whose entries
 * were removed. The items are `local` or `SECRET/KEY`, separated by spaces.
 */
export const CLUSTER_INVENTORY = "kilomesh.io/clusters";

/** ClusterMesh annotation in the same format: the clusters that may contain its imported Services. */
export const SERVICE_CLUSTERS = "kilomesh.io/service-clusters";

/** ClusterMesh annotation with a copy of `spec.services`, which an older CRD would drop. */
export const SERVICES_BACKUP = "kilomesh.io/services-enabled";

/** Marks objects created by `join`, so that another hub with a mesh of the same name does not adopt them. */
export const JOINED_BY = "kilomesh.io/joined-by";

/** On a kubeconfig Secret: the UID of the `kube-system` namespace of the cluster that it is for. */
export const CLUSTER_UID = "kilomesh.io/cluster-uid";

/** On a kubeconfig Secret: the command that joins the cluster again after its token has expired. */
export const REJOIN = "kilomesh.io/rejoin";

/** The source of the ClusterMesh rows in docs/reference/annotations.md. */
export const CLUSTERMESH_ANNOTATIONS = [
  {
    annotation: CLUSTERMESH_ENDPOINT,
    on: "Node",
    writer: "admin",
    example: "203.0.113.7:51820",
    meaning:
      "Endpoint at which other clusters reach the node. Takes precedence over `kilo.squat.ai/force-endpoint` and the ExternalIP.",
  },
  {
    annotation: CONFIRM_REMOVAL,
    on: "ClusterMesh",
    writer: "admin",
    example: "cluster-b",
    meaning:
      "Comma-separated clusters whose Peers may all be removed at once. The controller deletes each name after using it. Set it manually: a GitOps tool would restore it, which confirms the removal again.",
  },
  {
    annotation: CLUSTER_INVENTORY,
    on: "ClusterMesh",
    writer: "controller",
    example: "local cluster-b-kubeconfig/kubeconfig",
    meaning: "Clusters that may contain Peers of this mesh, including clusters whose entries were removed.",
  },
  {
    annotation: SERVICE_CLUSTERS,
    on: "ClusterMesh",
    writer: "controller",
    example: "local cluster-b-kubeconfig/kubeconfig",
    meaning:
      "Clusters that may contain Services imported by this mesh. No other mesh shares Services in them.",
  },
  {
    annotation: SERVICES_BACKUP,
    on: "ClusterMesh",
    writer: "controller",
    example: '{"generation":3}',
    meaning:
      "A copy of `spec.services`, from which the controller restores that field if the CRD of 0.1.0 (36eba79) drops it.",
  },
  {
    annotation: EXPORTED_KEYS.labels,
    on: "ServiceImport",
    writer: "controller",
    example: "team,tier",
    meaning: "Keys of the labels copied from the ServiceExport, so that they can be removed again.",
  },
  {
    annotation: EXPORTED_KEYS.annotations,
    on: "ServiceImport",
    writer: "controller",
    example: "example.com/owner",
    meaning: "Keys of the annotations copied from the ServiceExport, so that they can be removed again.",
  },
  {
    annotation: PEER_ANNOTATIONS.gateways,
    on: "Peer",
    writer: "controller",
    example: "node-2,node-7",
    meaning:
      "The gateways that serve this Peer instead of their locations' elected nodes; at most 1,000. `kgctl connect` sets it too, and you can set it for [a static file](../network/vpn.md#the-configuration-file).",
  },
  {
    annotation: PEER_ANNOTATIONS.segment,
    on: "Peer",
    writer: "controller",
    example: "10.200.1.1",
    meaning: "The tunnel address of the location that the Peer belongs to. This cluster's standbys probe it.",
  },
  {
    annotation: PEER_ANNOTATIONS.probeAddress,
    on: "Peer",
    writer: "controller",
    example: "10.200.1.187",
    meaning: "Marks the Peer of a standby, and gives its only allowed IP.",
  },
  {
    annotation: PEER_ANNOTATIONS.checkIns,
    on: "Peer",
    writer: "controller",
    example: "optional",
    meaning:
      "Lets this cluster's agents [pause their check-ins](../operate/scale.md#pause-the-check-ins). It is set only if they offer to.",
  },
] as const;
