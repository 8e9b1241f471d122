/** The input and output of the planner. */
import type { Address, Prefix } from "../../ip/index.ts";
import type { Acceptance, NodeObject } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { BLOCK_REASONS, MeshReason } from "../api/reasons.ts";
import type { ClusterMeshObject } from "../api/types.ts";

/**
 * Identifies a cluster across all meshes: `local`, or `NAMESPACE/SECRET/KEY` of its kubeconfig. Entry names
 * cannot do that, because they are unique only within one mesh.
 */
export type ClusterId = string;

/** `NAMESPACE/NAME` of a ClusterMesh. */
export type MeshId = string;

/**
 * The observed state of one cluster. The planner detects changes by object identity, so callers must replace
 * what changed and should keep the objects that did not.
 */
export interface ClusterView {
  readonly nodes: readonly NodeObject[];
  /** Names of nodes that stopped checking in. Live nodes are preferred as leaders and as the anchor. */
  readonly stale: ReadonlySet<string>;
  /** Keys of Peers that this controller does not manage, such as laptops, with the names of those Peers. */
  readonly foreignKeys: ReadonlyMap<PublicKey, string>;
  /** Like `foreignKeys`, for keys that a managed Peer also has and keeps. */
  readonly sharedKeys?: ReadonlyMap<PublicKey, string> | undefined;
  /** Addresses of the cluster's API server, which its Peers must not carry. */
  readonly apiServer: readonly Address[];
  /**
   * Set for the cluster that runs the controller: the clusters whose API server is at each host prefix.
   * Another cluster's Peer must not divert the controller's traffic to them.
   */
  readonly servers?: ReadonlyMap<string, readonly ClusterId[]> | undefined;
  /** The networks that the cluster accepts from each source. Undefined accepts everything. */
  readonly accepts?: Acceptance | undefined;
}

export interface PlanInput {
  /** All ClusterMesh objects. Those that are being deleted are ignored. */
  readonly meshes: readonly ClusterMeshObject[];
  /** The clusters that have been listed completely at least once. */
  readonly clusters: ReadonlyMap<ClusterId, ClusterView>;
  /**
   * Finds the owner of the Peer that currently has a key or host prefix in a target. It is called only for
   * contested claims, which the current holder wins.
   */
  readonly holderOf: (target: ClusterId, claim: string) => PeerOwner | undefined;
}

export interface PeerOwner {
  readonly mesh: MeshId;
  /** The name of the source cluster's entry. */
  readonly source: string;
}

export interface MeshPlan {
  /** Set if the spec is invalid or its networks overlap. Existing Peers must then be left unchanged. */
  readonly blocked?: Blocked | undefined;
  /** In the order of the spec. */
  readonly members: readonly MemberPlan[];
}

export interface Blocked {
  readonly reason: keyof typeof BLOCK_REASONS;
  readonly message: string;
}

export interface MemberPlan {
  readonly name: string;
  readonly cluster: ClusterId;
  /** Undefined until the cluster has been listed. */
  readonly exported?: ExportSummary | undefined;
  /** Omitted if no segment has several nodes, or the cluster has no failover. */
  readonly gateways?: readonly SegmentGateways[] | undefined;
  /** This member's Peers in each other member, by entry name. Omits unlisted and mismatched clusters. */
  readonly targets: ReadonlyMap<string, PairPlan>;
  /**
   * The entry's networks, set only if no node of the cluster is in them. That usually means a wrong
   * kubeconfig. Nothing is written to such a cluster, because it could not be cleaned up once the kubeconfig
   * is corrected.
   */
  readonly mismatchedNetworks?: readonly Prefix[] | undefined;
  /** The `CONFIRM_REMOVAL` annotation names this member. */
  readonly isConfirmed?: true | undefined;
  /** Problems that do not exclude a node, such as host bits in a network. */
  readonly warnings: readonly Problem[];
}

/** The nodes through which other clusters may reach one segment. */
export interface SegmentGateways {
  readonly leader: string;
  /** The node that serves a Peer that names no gateway. Undefined while the agents may disagree about it. */
  readonly implied: string | undefined;
  /** The leader and its standbys, with the names of their Peers. */
  readonly peers: readonly { readonly node: string; readonly peer: string }[];
}

/** Choices that are recorded in the status, so that a restarted controller makes the same ones. */
export interface NodeRoles {
  readonly anchor?: string | undefined;
  readonly leaders: readonly { readonly location: string; readonly node: string }[];
}

/** The part of a cluster export that appears in the status. */
export interface ExportSummary extends NodeRoles {
  /** Sorted by node name. */
  readonly skipped: readonly (NodeProblem & { readonly node: string })[];
}

/** The desired Peers of one source cluster in one target cluster. */
export interface PairPlan {
  /** By Peer name, in byte order. Equal Peers in different targets are the same object. */
  readonly peers: ReadonlyMap<string, DesiredPeer>;
  /** What was withheld from this target, and why. */
  readonly problems: readonly Problem[];
  /** Bypasses the shrink guard: another mesh manages this pair, or the target does not list the source. */
  readonly removeAtOnce?: true | undefined;
  /** Neither cluster can initiate a handshake, because no node of either has an endpoint. */
  readonly hasNoEndpoints?: true | undefined;
}

export interface Problem {
  readonly reason: MeshReason;
  readonly message: string;
  /** The number of problems that this one summarizes. @default 1 */
  readonly count?: number | undefined;
}

/** Why a node is skipped. */
export interface NodeProblem extends Problem {
  /** The problem is expected to resolve by itself, for example because the node is still joining. */
  readonly transient: boolean;
}

export interface DesiredPeer {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** The server-side apply body as canonical JSON. A Peer is up to date if its observed text is equal. */
  readonly text: string;
  /** Those of its allowed IPs that belong to no single node. Only the anchor has any. */
  readonly shared?: readonly string[] | undefined;
  /** It carries no traffic, so the status and the metrics do not count it. */
  readonly isStandby?: true | undefined;
}

/** A Peer that exists in a target cluster. */
export interface ObservedPeer {
  readonly name: string;
  readonly publicKey?: PublicKey | undefined;
  /** The values of the `PEER_LABELS`. */
  readonly mesh?: string | undefined;
  readonly source?: string | undefined;
  readonly owner?: string | undefined;
  readonly isStandby?: true | undefined;
  /** The fields that the controller manages, in the format of `DesiredPeer.text`. */
  readonly text: string;
}
