/** Tracks which meshes contain which clusters, and picks the one mesh that manages each pair of clusters. */
import type { ClusterId, MeshId, PlanInput } from "../model.ts";
import type { Member, ParsedMesh } from "../spec/parse.ts";

export class Memberships {
  /** The meshes of each cluster, oldest first. */
  readonly #meshes = new Map<ClusterId, Set<MeshId>>();

  /**
   * A blocked mesh counts only for members with recorded networks, whose Peers still exist. A mismatched
   * member does not count: its mesh writes nothing for it, and must not prevent another mesh from doing so.
   * @param meshes Valid meshes, oldest first.
   */
  constructor(
    meshes: readonly ParsedMesh[],
    blocked: ReadonlyMap<MeshId, unknown>,
    mismatched: ReadonlySet<Member>,
  ) {
    for (const { settings, members, recordedNetworks } of meshes) {
      for (const member of members) {
        const hasPeers = !blocked.has(settings.id) || (recordedNetworks.get(member.name)?.length ?? 0) > 0;
        if (!hasPeers || mismatched.has(member)) continue;
        this.#meshes.set(member.cluster, (this.#meshes.get(member.cluster) ?? new Set()).add(settings.id));
      }
    }
  }

  has(mesh: MeshId, cluster: ClusterId): boolean {
    return this.#meshes.get(cluster)?.has(mesh) === true;
  }

  /**
   * Picks the mesh that writes the source's Peers to each target. A mesh whose Peers already exist there
   * keeps the pair, so that an older mesh that adds the same two clusters does not interrupt traffic.
   * Otherwise the oldest mesh that contains both clusters gets it.
   * @returns One item for each target, or none if the source is in only one mesh.
   */
  writers(
    source: Member,
    targets: readonly Member[],
    sourceKeys: ReadonlySet<string> | undefined,
    holderOf: PlanInput["holderOf"],
  ): (MeshId | undefined)[] {
    const meshes = [...(this.#meshes.get(source.cluster) ?? [])];
    if (meshes.length < 2) return [];
    return targets.map(({ cluster }) => {
      const common = meshes.filter((mesh) => this.has(mesh, cluster));
      if (common.length < 2 || cluster === source.cluster) return common[0];
      const holders = new Set([...(sourceKeys ?? [])].map((key) => holderOf(cluster, key)?.mesh));
      return common.find((mesh) => holders.has(mesh)) ?? common[0];
    });
  }
}
