/** Decides which mesh owns a Peer, and which Peer holds an address or a public key. */
import { compareBytes } from "../../mesh/index.ts";
import type { PublicKey } from "../../wireguard/index.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import {
  type ClusterId,
  type ClusterView,
  meshIdOf,
  type ObservedPeer,
  type PeerOwner,
} from "../plan/index.ts";
import { inventoryOf } from "./inventory.ts";

type MeshUid = string;

/** The meshes of this hub, as owners of Peers. */
export class Owners {
  readonly #meshes: ReadonlyMap<
    MeshUid,
    { readonly name: string; readonly clusters: ReadonlySet<ClusterId> }
  >;
  readonly #fingerprint: string;
  readonly #deleted: ReadonlySet<MeshUid>;

  /** @param deleted meshes of this hub that no longer exist. Their leftover Peers are still ours. */
  constructor(meshes: readonly ClusterMeshObject[], deleted: ReadonlySet<MeshUid> = new Set()) {
    this.#meshes = new Map(
      meshes.map((mesh) => [
        mesh.metadata.uid ?? "",
        { name: mesh.metadata.name, clusters: inventoryOf(mesh).clusters },
      ]),
    );
    this.#fingerprint = fingerprint(meshes);
    this.#deleted = deleted;
  }

  /** Whether these are the same meshes with the same clusters. */
  matches(meshes: readonly ClusterMeshObject[]): boolean {
    return this.#fingerprint === fingerprint(meshes);
  }

  /**
   * Returns the mesh that owns a Peer in `target`, or undefined for a foreign Peer, which must be left alone.
   * kilo-clustermesh-operator wrote no owner label, so its Peers are matched by mesh name. Names can repeat
   * across namespaces, so the match counts only if exactly one mesh of that name includes the cluster.
   */
  ownerOf(
    { mesh, source, owner }: Pick<ObservedPeer, "mesh" | "source" | "owner">,
    target: ClusterId,
  ): MeshUid | undefined {
    if (owner !== undefined) return this.#meshes.has(owner) || this.isDeleted(owner) ? owner : undefined;
    if (mesh === undefined || source === undefined) return undefined;
    const named = [...this.#meshes].filter(([, { name, clusters }]) => name === mesh && clusters.has(target));
    return named.length === 1 ? named[0]?.[0] : undefined;
  }

  get hasDeletedMeshes(): boolean {
    return this.#deleted.size > 0;
  }

  isDeleted(owner: MeshUid | undefined): owner is MeshUid {
    return owner !== undefined && this.#deleted.has(owner) && !this.#meshes.has(owner);
  }
}

function fingerprint(meshes: readonly ClusterMeshObject[]): string {
  const lines = meshes.map((mesh) =>
    [mesh.metadata.uid, mesh.metadata.name, ...[...inventoryOf(mesh).clusters].sort()].join(" "),
  );
  return lines.sort().join("\n");
}

export type ForeignKeys = Pick<ClusterView, "foreignKeys" | "sharedKeys">;

/**
 * Finds the public keys of foreign Peers in `target`, such as laptops or the Peers of another hub. We never
 * add a Peer with such a key. If one of ours already has it, the Peer whose name sorts first keeps it, as in
 * the agents. Without that tie-break, two hubs that wrote at once would both withdraw and both return.
 */
export function foreignKeys(peers: Iterable<ObservedPeer>, owners: Owners, target: ClusterId): ForeignKeys {
  const all = [...peers];
  const foreign = new Map(
    all.flatMap((peer) => {
      const { publicKey, name } = peer;
      return publicKey === undefined || owners.ownerOf(peer, target) !== undefined ? [] : [[publicKey, name]];
    }),
  );
  const shared = new Map<PublicKey, string>();
  if (foreign.size === 0) return { foreignKeys: foreign, sharedKeys: shared };
  for (const peer of all) {
    const { publicKey, name } = peer;
    const other = publicKey && foreign.get(publicKey);
    if (publicKey === undefined || other === undefined || compareBytes(name, other) >= 0) continue;
    if (owners.ownerOf(peer, target) === undefined) continue;
    foreign.delete(publicKey);
    shared.set(publicKey, other);
  }
  return { foreignKeys: foreign, sharedKeys: shared };
}

interface ClusterPeers {
  /** Undefined before the first complete list. */
  readonly peers:
    | { values(): Iterable<ObservedPeer>; get(name: string): ObservedPeer | undefined }
    | undefined;
}

interface ClaimIndexInput {
  readonly clusters: ReadonlyMap<ClusterId, ClusterPeers>;
  readonly meshes: readonly ClusterMeshObject[];
  readonly owners: Owners;
}

/**
 * Finds the current holder of a contested host address or public key, during one planning run. The index is
 * built on first use: most runs have no conflict, but a hostile cluster can contest every address.
 */
export class ClaimIndex {
  readonly #input: ClaimIndexInput;
  #index: ReadonlyMap<string, readonly ObservedPeer[]> | undefined;

  constructor(input: ClaimIndexInput) {
    this.#input = input;
  }

  /** Returns undefined if no Peer of this hub holds the claim in `target`. */
  find(target: ClusterId, claim: string): PeerOwner | undefined {
    const { clusters, meshes, owners } = this.#input;
    const observed = clusters.get(target)?.peers;
    this.#index ??= indexByClaim(clusters.values());
    for (const peer of this.#index.get(claim) ?? []) {
      if (peer.source === undefined || observed?.get(peer.name)?.text !== peer.text) continue;
      const owner = owners.ownerOf(peer, target);
      const mesh = meshes.find(({ metadata }) => owner !== undefined && metadata.uid === owner);
      if (mesh !== undefined) return { mesh: meshIdOf(mesh), source: peer.source };
    }
    return undefined;
  }
}

/** Equal Peers in different clusters are one interned object, so a single index for all clusters is small. */
function indexByClaim(clusters: Iterable<ClusterPeers>): ReadonlyMap<string, readonly ObservedPeer[]> {
  const distinct = new Set<ObservedPeer>();
  for (const { peers } of clusters) for (const peer of peers?.values() ?? []) distinct.add(peer);
  const index = new Map<string, ObservedPeer[]>();
  for (const peer of distinct) {
    const addresses = [...peer.text.matchAll(/"([0-9a-f.:]+\/(?:32|128))"/g)].map(
      ([, address = ""]) => address,
    );
    for (const claim of [peer.publicKey ?? [], addresses].flat()) {
      const others = index.get(claim);
      if (others === undefined) index.set(claim, [peer]);
      else others.push(peer);
    }
  }
  return index;
}
