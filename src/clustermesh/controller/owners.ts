/** Whose a Peer is, as far as this hub knows. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import type { ClusterId, HeldPeer } from "../plan/index.ts";
import { ledgerOf } from "./ledger.ts";

/** A mesh's UID. */
export type Owner = string;

interface Known {
  readonly name: string;
  /** Where its Peers may stand. */
  readonly clusters: ReadonlySet<ClusterId>;
}

export class Owners {
  readonly #meshes: ReadonlyMap<Owner, Known>;
  readonly #text: string;
  readonly #gone: ReadonlySet<Owner>;

  /** @param gone meshes of ours that were deleted: what is left of them belongs to nobody else */
  constructor(meshes: readonly ClusterMeshObject[], gone: ReadonlySet<Owner> = new Set()) {
    this.#meshes = new Map(
      meshes.map((mesh) => [
        mesh.metadata.uid ?? "",
        { name: mesh.metadata.name, clusters: ledgerOf(mesh).holders },
      ]),
    );
    this.#text = textOf(meshes);
    this.#gone = gone;
  }

  /** Whether these are the same meshes with the same clusters, whatever else they say. */
  isOf(meshes: readonly ClusterMeshObject[]): boolean {
    return this.#text === textOf(meshes);
  }

  /**
   * The mesh that a Peer belongs to; undefined: none of ours, so it is left alone (W15). The old operator wrote no owner: there the name has to do,
   * where only one mesh of that name has the cluster. Two namespaces may have meshes of one name.
   * @param target the cluster in which the Peer stands
   */
  ownerOf(
    { mesh, source, owner }: Pick<HeldPeer, "mesh" | "source" | "owner">,
    target: ClusterId,
  ): Owner | undefined {
    if (owner !== undefined) return this.#meshes.has(owner) || this.isGone(owner) ? owner : undefined;
    if (mesh === undefined || source === undefined) return undefined;
    const named = [...this.#meshes].filter(([, { name, clusters }]) => name === mesh && clusters.has(target));
    return named.length === 1 ? named[0]?.[0] : undefined;
  }

  /** Whether any was deleted: mostly none, and then nobody need look for what is left of them. */
  get hasGone(): boolean {
    return this.#gone.size > 0;
  }

  isGone(owner: Owner | undefined): owner is Owner {
    return owner !== undefined && this.#gone.has(owner) && !this.#meshes.has(owner);
  }
}

function textOf(meshes: readonly ClusterMeshObject[]): string {
  const texts = meshes.map((mesh) =>
    [mesh.metadata.uid, mesh.metadata.name, ...[...ledgerOf(mesh).holders].sort()].join(" "),
  );
  return texts.sort().join("\n");
}
