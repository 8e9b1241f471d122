/**
 * The reasons used in conditions, status problems, Events and metrics, with their meanings. Alerts depend on
 * the names, so they must not change. A test compares this table with docs/reference/clustermesh.md.
 */

/** Why a node is skipped. Reasons that kilo-clustermesh-operator also has keep its names. */
export const NODE_REASONS = {
  NodeEndpointInvalid: "An endpoint annotation of the node is invalid.",
  NodeNoEndpoint: "Neither the node nor any node of the target cluster has an endpoint.",
  NodeNoPodCIDR: "The node has no pod CIDR yet.",
  NodeNoPublicKey: "The node has no WireGuard public key yet.",
  NodeNoWireguardIP: "The node has no tunnel address yet.",
  NodePublicKeyInvalid: "The node's key annotation is not a valid WireGuard public key.",
  NodePodCIDROutOfRange: "The node's pod CIDR is outside allowedNetworks.",
  WGIPDuplicate: "Another node has the same tunnel address.",
  WGIPInvalid: "The node's tunnel address is invalid.",
  WGIPOutOfRange: "The node's tunnel address is outside allowedNetworks.",
} as const;

/** Why a Peer, a network or an endpoint is withheld from other clusters. */
export const PLAN_REASONS = {
  AcceptInvalid: "The target cluster's clustermesh-accept ConfigMap has an invalid CIDR for this cluster.",
  AddressNotAllowed:
    "A node address outside allowedNetworks is in another cluster's networks, or strictNetworks forbids it.",
  Conflict: "Another owner already has the Peer name or the key, or another mesh joins the two clusters.",
  DuplicateKey: "Two nodes have the same WireGuard key; the newer one is skipped.",
  DuplicateNetwork:
    "Two nodes have the same address or pod CIDR, or one lies inside an older pod CIDR; only one of them keeps it.",
  EndpointInNetwork: "A network or address contains an endpoint, so it is not routed through the tunnel.",
  EndpointInTunnel: "An endpoint is reachable only through the tunnel itself, so it is not used.",
  LeaderNotAgreed: "The elected leader of a location has no tunnel address yet, so the previous one is kept.",
  NetworkInTarget: "A network overlaps the target cluster's nodes or pods, or an API server that it uses.",
  NoSharedFamily: "The target cluster's nodes do not have the address family of a node's endpoint.",
  NodeTooLarge: "A Node object exceeds the size limits; the excess is ignored.",
  NotAccepted: "The target cluster's clustermesh-accept ConfigMap does not list the network.",
} as const;

/** Why a whole mesh is blocked. Its existing Peers are left unchanged. */
export const BLOCK_REASONS = {
  CIDROverlap: "Networks overlap within this mesh, or with a mesh that claimed them first.",
  SpecInvalid: "The ClusterMesh fails validation.",
} as const;

/** `Reconciled`, `NetworksOverlap` and `NoOverlap` come from kilo-clustermesh-operator. */
export const CONDITION_REASONS = {
  ClusterReached: "The controller is watching the cluster's nodes.",
  ClusterUnreachable: "The cluster has not responded for a minute; existing Peers are kept.",
  CredentialExpired: "The credential for the cluster has expired; existing Peers are kept.",
  NetworksOverlap: "The mesh is blocked by overlapping networks; see the NetworksOverlap condition.",
  NoNodes: "The cluster has no nodes.",
  NoOtherCluster: "No other cluster of the mesh is reachable.",
  NoOverlap: "No networks overlap.",
  NoUsableNode: "All nodes of the cluster are skipped.",
  NotCheckedYet: "The cluster has not been checked yet, because the controller or the mesh is new.",
  PeersNotWritten: "Writing Peers to another cluster fails and is being retried.",
  Reconciled: "All Peers are up to date.",
  RemovingPeers: "The mesh is being deleted, and its Peers are being removed.",
  WritingPeers: "Peers are being written.",
} as const;

/** Why the controller cannot connect to a cluster at all. */
export const ACCESS_REASONS = {
  KubeconfigInvalid: "The cluster's kubeconfig is invalid; existing Peers are kept.",
  KubeconfigMissing: "The Secret or its key is missing or cannot be read; existing Peers are kept.",
} as const;

/** The reasons that only the `ServicesReady` condition and its Events use. */
const SERVICE_REASONS = {
  EndpointsExpired:
    "The cluster has been unreachable for the retention time, so its endpoints are no longer imported.",
  InOtherClusterSet: "The cluster already shares Services in another mesh.",
  RemovingServices:
    "Services were turned off or the mesh is being deleted, and the imports are being removed.",
  ServiceCRDsMissing: "The cluster does not serve ServiceExport and ServiceImport v1beta1.",
  ServicesForbidden: "The controller may not read the objects that sharing Services needs.",
  ServicesLeftBehind: "A cluster has left the mesh, but its imported Services could not be removed.",
  ServicesNotWritten: "The cluster rejects the objects of a shared Service, or their names are taken.",
  ServicesSynced: "All exports and imports are up to date.",
} as const;

export const MESH_REASONS = {
  ...SERVICE_REASONS,
  ...NODE_REASONS,
  ...PLAN_REASONS,
  ...BLOCK_REASONS,
  ...ACCESS_REASONS,
  ...CONDITION_REASONS,
  CredentialEnds: "The credential for the cluster expires soon and has not been renewed.",
  HostBitsMasked: "A network in the spec has host bits set; they are ignored.",
  PeersLeftBehind:
    "The mesh is deleted, but its Peers remain in a cluster that was unreachable or denied access.",
  RemovalHeld:
    "Most of the cluster's Peers would be removed at once; they are kept until a later list confirms it.",
} as const;

export type MeshReason = keyof typeof MESH_REASONS;
