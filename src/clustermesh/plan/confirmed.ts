/** The word of a mesh's owner that the Peers of a cluster may go at once. */
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { CONFIRM_REMOVAL } from "../api/names.ts";

/** Names of entries, as the annotation has them. */
export function confirmedNames({ metadata }: ClusterMeshObject): string[] {
  const names = (metadata.annotations?.[CONFIRM_REMOVAL] ?? "").split(",").map((name) => name.trim());
  return names.filter((name) => name !== "");
}
