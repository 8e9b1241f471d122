import type { Semaphore } from "../../runtime/index.ts";
import type { ClusterId, DesiredPeer, ObservedPeer } from "../plan/index.ts";
import type { ForeignKeys, Owners } from "./ownership.ts";

/**
 * Reads and writes the Peers of one cluster. A sink is bound to that cluster for life: when a kubeconfig
 * starts to lead elsewhere, the sink is replaced, so Peers planned for one cluster never reach another.
 */
export interface PeerSink {
  readonly id: ClusterId;
  /** Undefined before the first complete list. Nothing can be compared or written until then. */
  readonly peers: ObservedPeers | undefined;
  /** False while the identity of the cluster is being verified, and after the sink was closed. */
  readonly isWritable: boolean;
  /** The error that prevents all writes, if any. */
  readonly error: unknown;
  /** Limits the concurrent writes of all pairs that target this cluster. */
  readonly writeLimit: Semaphore;
  /** The public keys of Peers that no mesh of this hub owns. Undefined while the first list is pending. */
  foreignKeys(owners: Owners): ForeignKeys | undefined;
  /** Whether `foreignKeys` last reported this Peer as foreign, and it now has no owner label. */
  isHandedOver(peer: ObservedPeer): boolean;
  /** Creates or updates a Peer. `peers` reflects the write when the promise resolves. */
  apply(peer: DesiredPeer, signal: AbortSignal): Promise<void>;
  /** Deletes a Peer, unless its ownership has changed since it was observed. */
  remove(peer: ObservedPeer, signal: AbortSignal): Promise<void>;
}

export interface ObservedPeers {
  get(name: string): ObservedPeer | undefined;
  values(): Iterable<ObservedPeer>;
  /** The Peers that have a mesh label, grouped by their labels. */
  groups(): Iterable<PeerGroup>;
  /** The Peers labelled with this mesh and source, and others whose name or key a desired Peer needs. */
  relevantTo(mesh: string, source: string, desired: ReadonlyMap<string, DesiredPeer>): Iterable<ObservedPeer>;
}

/** Peers with the same mesh, source and owner labels. */
export interface PeerGroup {
  readonly mesh: string;
  readonly source: string | undefined;
  readonly owner: string | undefined;
  readonly peers: readonly ObservedPeer[];
}
