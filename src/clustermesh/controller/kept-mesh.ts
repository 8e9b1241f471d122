/** What is kept of a ClusterMesh: all that says something, without the server's own notes of who wrote what. */
import { sameValue } from "../../kube/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";

export function keptMesh({ metadata, spec, status }: ClusterMeshObject): ClusterMeshObject {
  const { name, namespace, uid, generation, resourceVersion } = metadata;
  const { creationTimestamp, deletionTimestamp, finalizers, labels, annotations } = metadata;
  return {
    metadata: {
      ...{ name, namespace, uid, generation, resourceVersion },
      ...{ creationTimestamp, deletionTimestamp, finalizers, labels, annotations },
    },
    spec,
    status,
  };
}

/** Whether only status is another: most often what we have just written, which came of the plan and makes no new one. */
export function saysSame(a: ClusterMeshObject, b: ClusterMeshObject): boolean {
  return sameValue(withoutStatus(a), withoutStatus(b));
}

function withoutStatus({ metadata, spec }: ClusterMeshObject): unknown {
  return { metadata: { ...metadata, resourceVersion: undefined }, spec };
}
