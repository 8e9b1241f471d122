/** What the plan is made of and what it gives. All of it is data; times, DNS and clusters stay outside. */

import type { Address, Prefix } from "../../ip/index.ts";
import type { Acceptance, NodeObject } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import type { BLOCK_REASONS, MeshReason } from "../api/reasons.ts";
import type { Memory } from "./memory.ts";

/** Names a cluster among all that the hub knows: `local`, or `NAMESPACE/SECRET/KEY` of its kubeconfig. Entry names are no identity (W23). */
export type ClusterId = string;

/** `NAMESPACE/NAME` of a ClusterMesh. */
export type MeshId = string;

/**
 * What is known of one cluster. Immutable: who changes something makes a new one, and what did not change stays the same object, by which the
 * plan knows what it can keep.
 */
export interface ClusterView {
  readonly nodes: readonly NodeObject[];
  /** Names of nodes that have not checked in for 60 s, judged only while the cluster is heard. They lead nothing and are no anchor. */
  readonly stale: ReadonlySet<string>;
  /** Keys of Peers that are nobody's of ours (laptops, another hub's), and the names of those Peers. */
  readonly foreignKeys: ReadonlyMap<PublicKey, string>;
  /** The same, where a Peer of ours has the key too and keeps it. @default none */
  readonly sharedKeys?: ReadonlyMap<PublicKey, string> | undefined;
  /** Addresses of its API server: nobody may claim them there. */
  readonly apiServer: readonly Address[];
  /** Of the cluster that the hub is in: whose API server is where, by host prefix. Traffic to those must not be led away by another cluster. */
  readonly servers?: ReadonlyMap<string, readonly ClusterId[]> | undefined;
  /** What it accepts from which cluster; undefined: it does not say, so everything. */
  readonly accepts?: Acceptance | undefined;
}

export interface PlanInput {
  /** All of the hub, also those being deleted: they want nothing and claim nothing. */
  readonly meshes: readonly ClusterMeshObject[];
  /** Clusters that were listed completely at least once. */
  readonly clusters: ReadonlyMap<ClusterId, ClusterView>;
  /** Whose Peer in a target holds a prefix or key now: of two that claim the same, that one keeps it. Asked for contested ones only. */
  readonly holderOf: (target: ClusterId, text: string) => PeerOwner | undefined;
}

/** Whose a Peer is: one entry of one mesh. */
export interface PeerOwner {
  readonly mesh: MeshId;
  /** Name of the entry. */
  readonly source: string;
}

export interface ClustersPlan {
  readonly meshes: ReadonlyMap<MeshId, MeshPlan>;
  /** What the next plan can keep. Nobody else reads it. */
  readonly memory?: Memory | undefined;
}

export interface MeshPlan {
  /** The object is wrong, or its networks meet another's: what stands is left as it is, nothing is written. */
  readonly blocked?: { readonly reason: keyof typeof BLOCK_REASONS; readonly message: string } | undefined;
  /** In the order of the entries. */
  readonly members: readonly MemberPlan[];
}

export interface MemberPlan {
  readonly name: string;
  readonly cluster: ClusterId;
  /** Undefined while the cluster was never listed. */
  readonly exported?: ClusterExport | undefined;
  /** What each other member must hold for this one, by the name of its entry. Only of those that were listed, and are who they should be. */
  readonly targets: ReadonlyMap<string, PairPlan>;
  /**
   * Set where the cluster is another than the entry means, most often by a wrong kubeconfig: the networks of the entry. Nothing is written there: once that
   * is corrected, nobody would find it again to clean it. And see `PairInput.deserted`.
   */
  readonly deserted?: readonly Prefix[] | undefined;
  /** Its owner confirmed that its Peers may go at once (`CONFIRM_REMOVAL`). */
  readonly isConfirmed?: true | undefined;
  /** Host bits in its networks and the like: it works, but somebody should look. */
  readonly warnings: readonly Problem[];
}

/** What a cluster offers, whoever looks. */
export interface ClusterExport {
  readonly anchor?: string | undefined;
  readonly leaders: readonly { readonly location: string; readonly node: string }[];
  /** One for each node that takes no part, by name. `transient`: it will mend by itself, e.g. a node that is still joining. */
  readonly skipped: readonly (Problem & { readonly node: string; readonly transient: boolean })[];
}

export interface PairPlan {
  /** By name of the Peer, in byte order. Equal Peers of different targets are the same object. */
  readonly peers: ReadonlyMap<string, WantedPeer>;
  /** What this target does not get, and why. */
  readonly problems: readonly Problem[];
  /**
   * Another mesh writes for these two clusters, or the target accepts nothing of this source: what still stands goes at once, however much it is
   * (`PairInput.removeAtOnce`).
   */
  readonly removeAtOnce?: true | undefined;
  /** None of these Peers can be reached, and none can begin: no node of either cluster has an endpoint that the other could dial. */
  readonly isSilent?: true | undefined;
}

export interface Problem {
  /** In CamelCase, as conditions and events have it: `NodeNoPodCIDR`. Each has its line in reasons.ts. */
  readonly reason: MeshReason;
  /** One sentence with the values that matter. */
  readonly message: string;
  /** How many it stands for, where a list would be too long. @default 1 */
  readonly count?: number | undefined;
}

/** A Peer as it shall stand. */
export interface WantedPeer {
  readonly name: string;
  readonly publicKey: PublicKey;
  /** The body of a server-side apply, as JSON: the same text exactly when nothing has to be written. */
  readonly text: string;
  /** Of its allowed IPs, networks that are no single node's. @default none */
  readonly shared?: readonly string[] | undefined;
}

/** A Peer as it stands in a target. Equal texts mean that nothing has to be written. */
export interface HeldPeer {
  readonly name: string;
  readonly publicKey?: PublicKey | undefined;
  /** Labels, undefined where it has none: see `PEER_LABELS`. */
  readonly mesh?: string | undefined;
  readonly source?: string | undefined;
  readonly owner?: string | undefined;
  /** What of it a server-side apply of ours would say, in the form of `WantedPeer.text`. */
  readonly text: string;
}

/** What has to be done in one target for one source. `held` of all others' Peers is not looked at. */
export interface PairInput {
  readonly mesh: { readonly name: string; readonly uid: string };
  readonly source: string;
  readonly wanted: ReadonlyMap<string, WantedPeer>;
  /** Peers of the target that carry the labels of this mesh and source, those with a wanted name, and those with a wanted key that is missing. */
  readonly held: Iterable<HeldPeer>;
  /** Whether a Peer with both labels and no owner, as the old operator made them, is this mesh's: another one may have the same name. */
  readonly adopts: boolean;
  /** The entry or the mesh is gone, or its owner confirmed: nothing is held back. */
  readonly removeAtOnce: boolean;
  /**
   * Networks of the source, where it has nodes and none of them lies in these: its kubeconfig leads to another cluster. Peers in these networks stay until
   * somebody corrects it, however often that cluster is listed. @default none
   */
  readonly deserted?: readonly Prefix[] | undefined;
  /** What `pairChanges` gave last time. */
  readonly guard?: ShrinkGuard | undefined;
  /** Now, and when the source's nodes were last listed completely, in seconds by a clock that nobody sets. */
  readonly now: number;
  readonly listedAt: number;
}

/** Which Peers were too many to go at once, and since when: they go when a list at least 60 s later still lacks them. */
export interface ShrinkGuard {
  readonly firstSeenAt: number;
  readonly names: ReadonlySet<string>;
}

export interface PairChanges {
  /** Sorted so that a prefix that moves between Peers is given up first. */
  readonly apply: readonly WantedPeer[];
  /** Before anything is applied: a key may come back on another Peer, and agents know a Peer by its key. One that stands in `apply`, too, is made anew. */
  readonly remove: readonly HeldPeer[];
  /** Would go, but too many would at once; without the prefixes that others claim now. Those of them that changed stand in `apply` too. */
  readonly heldBack: readonly HeldPeer[];
  /** Names that others own. */
  readonly conflicts: readonly Problem[];
  readonly guard?: ShrinkGuard | undefined;
}
