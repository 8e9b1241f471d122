/** The controller brings its own definition, as the old operator did (clustermesh-operator.md §13.3). */
import { CUSTOM_RESOURCE_DEFINITIONS, type KubeClient } from "../../kube/index.ts";
import type { Logger } from "../../telemetry/index.ts";
import { CLUSTER_MESH_CRD } from "../api/crd.ts";
import { FIELD_MANAGER } from "../api/names.ts";

/** Makes it, or makes it ours where an older one stands. Where that fails, the log says what to do: with the right one there, nothing is missing. */
export async function installDefinition(client: Pick<KubeClient, "patch">, log: Logger): Promise<void> {
  const { name } = CLUSTER_MESH_CRD.metadata;
  const options = { kind: "apply", force: true, fieldManager: FIELD_MANAGER } as const;
  try {
    await client.patch(CUSTOM_RESOURCE_DEFINITIONS, name, CLUSTER_MESH_CRD, options);
  } catch (error) {
    log.warn(
      "cannot install the definition of ClusterMesh; apply docs/clustermesh-crd.yaml if it is not there",
      {
        error,
      },
    );
  }
}
