/**
 * Every reason that clustermesh gives, in conditions, in `problems` of a status, in events and in metrics, and what it means. They are stable: alerts
 * and docs/clustermesh.md refer to them. A new one needs a line here and one there, which a test compares. A message names values and owners.
 */

/** Why a node takes no part. The old operator's names (clustermesh-operator.md §5.2). */
export const NODE_REASONS = {
  NodeEndpointInvalid: "An annotation that names the node's endpoint cannot be read.",
  NodeNoEndpoint: "Nobody in the other cluster can reach the node first, and it reaches nobody there first.",
  NodeNoPodCIDR: "The node has no pod network yet.",
  NodeNoPublicKey: "The node has no usable WireGuard key yet.",
  NodeNoWireguardIP: "The node has no tunnel address yet.",
  NodePublicKeyInvalid: "The node's annotation holds no WireGuard key.",
  NodePodCIDROutOfRange: "The node's pod network lies outside allowedNetworks.",
  WGIPDuplicate: "Another node has the same tunnel address.",
  WGIPInvalid: "The node's tunnel address cannot be read.",
  WGIPOutOfRange: "The node's tunnel address lies outside allowedNetworks.",
} as const;

/** What other clusters do not get of a node or network, and why. */
export const PLAN_REASONS = {
  AcceptInvalid: "The other cluster's clustermesh-accept has something for this one that is no network.",
  AddressNotAllowed:
    "A node's address lies outside allowedNetworks, and in those of others or strictNetworks forbids it.",
  Conflict: "Somebody else has the Peer, the key or the two clusters already, and keeps them.",
  DuplicateKey: "Two nodes have the same WireGuard key; one of them is left out.",
  DuplicateNetwork: "Two nodes have the same address or pod network; one of them keeps it.",
  EndpointInNetwork: "A network or address holds an endpoint, so it is not sent through the tunnel.",
  EndpointInTunnel: "An endpoint could only be reached through its own tunnel, so nobody dials it.",
  LeaderNotAgreed: "Who should lead a location has no tunnel address yet, so the one before stays.",
  NetworkInTarget: "A cluster does not get what it has itself: a node, a pod network, its API server.",
  NoSharedFamily: "A node's endpoint is of a family that the other cluster's nodes do not have.",
  NodeTooLarge: "A Node object says more than any real node does; what is beyond is not read.",
  NotAccepted: "The other cluster's clustermesh-accept does not list the network.",
} as const;

/** Why a whole mesh waits: what stands is left as it is. */
export const BLOCK_REASONS = {
  CIDROverlap: "Networks of two clusters meet, in this mesh or with another that was there first.",
  SpecInvalid: "The object breaks a rule that its definition has, too.",
} as const;

/** What a condition says. `Reconciled`, `NetworksOverlap` and `NoOverlap` are the old operator's (§2.5). */
export const CONDITION_REASONS = {
  ClusterReached: "The cluster's nodes are watched.",
  ClusterUnreachable: "The cluster has not been heard for a minute; what stands stays.",
  CredentialExpired: "The credential for the cluster has ended; what stands stays.",
  NetworksOverlap: "The mesh waits because its networks meet others; see the condition of that name.",
  NoNodes: "The cluster has no nodes.",
  NoOtherCluster: "No other cluster of the mesh can be reached.",
  NoOverlap: "No networks meet.",
  NoUsableNode: "The cluster has nodes, and none of them can take part.",
  NotCheckedYet: "Nothing is known yet, since the controller or the mesh is new.",
  PeersNotWritten: "Writing Peers into another cluster fails; it is tried again.",
  Reconciled: "All Peers stand as wanted.",
  RemovingPeers: "The mesh is being deleted, and its Peers with it.",
  WritingPeers: "Peers are on their way.",
} as const;

/** Why a cluster cannot be reached, where its API server has no part in it. */
export const ACCESS_REASONS = {
  KubeconfigInvalid: "The kubeconfig of the cluster cannot be used; what stands stays.",
  KubeconfigMissing: "The Secret or its key is not there, or may not be read; what stands stays.",
} as const;

export const MESH_REASONS = {
  ...NODE_REASONS,
  ...PLAN_REASONS,
  ...BLOCK_REASONS,
  ...ACCESS_REASONS,
  ...CONDITION_REASONS,
  CredentialEnds: "The credential for the cluster ends soon, and was not renewed.",
  HostBitsMasked: "A network was written with host bits; they are read as zero.",
  PeersLeftBehind: "The mesh is gone, but a cluster that was away or refused still has Peers of it.",
  RemovalHeld: "Most Peers of the cluster would go at once; they stay until a second look agrees.",
} as const;

export type MeshReason = keyof typeof MESH_REASONS;
