/** One ClusterMesh by itself, as an admission webhook looks at it: by the rules that decide later whether it can be planned. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { Memory } from "./memory.ts";
import { faultsOf, type MeshFault } from "./mesh-reading.ts";
import { readMeshes } from "./read-meshes.ts";

export type { MeshFault } from "./mesh-reading.ts";

export interface MeshReview {
  /** For each of these the mesh would wait. */
  readonly faults: readonly MeshFault[];
  /** It works, but somebody should look. */
  readonly warnings: readonly string[];
}

/** Other meshes, which this one's networks may meet, are not looked at: which of two has to wait hangs on both, and its status says it. */
export function reviewMesh(mesh: ClusterMeshObject): MeshReview {
  const faults = faultsOf(mesh);
  if (faults.length > 0) return { faults, warnings: [] };
  const { meshes, blocked } = readMeshes(new Memory(), [mesh]);
  return {
    faults: [...blocked.values()].map(({ message }) => ({ field: "spec.clusters", message })),
    warnings: meshes.flatMap(({ members }) =>
      members.flatMap((member) => member.warnings.map(({ message }) => `cluster ${member.name}: ${message}`)),
    ),
  };
}
