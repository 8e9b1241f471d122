/** A confirmed removal is good for one time: left standing, it would let the next bad look empty all others. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { CONFIRM_REMOVAL } from "../api/names.ts";
import { confirmedNames } from "../plan/index.ts";

/** A merge patch that takes these names out of the annotation, and the annotation with the last one. */
export function withdrawalPatch(mesh: ClusterMeshObject, names: readonly string[]): unknown {
  const others = confirmedNames(mesh).filter((name) => !names.includes(name));
  return {
    metadata: {
      resourceVersion: mesh.metadata.resourceVersion,
      annotations: { [CONFIRM_REMOVAL]: others.length === 0 ? null : others.join(",") },
    },
  };
}
