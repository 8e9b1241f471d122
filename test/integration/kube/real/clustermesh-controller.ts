/** Installs the ClusterMesh chart on a real API server and runs `kg clustermesh` under its account. */
import type { KubeClient } from "../../../../src/kube/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { type RunningProgram, startKg, writeKubeconfig } from "./kg-process.ts";
import type { RealServer } from "./servers.ts";
import { createStrictly } from "./strict-create.ts";

/** The kubeconfig Secret that the chart lets the controller read. */
export const KUBECONFIG_SECRET = "cluster-b-kubeconfig";

export const CONTROLLER_NAMESPACE = "kilo-system";

/** Creates the namespace and all of the chart's objects, with strict field validation. */
export async function installControllerChart(server: RealServer): Promise<void> {
  await server.cluster.expect("POST", "/api/v1/namespaces", { metadata: { name: CONTROLLER_NAMESPACE } });
  const rendering = { chart: "clustermesh", release: "clustermesh", namespace: CONTROLLER_NAMESPACE };
  const values = { kubeconfigSecrets: [KUBECONFIG_SECRET], replicaCount: 2 };
  for (const object of objectsOf(renderChart({ ...rendering, values }))) await createStrictly(server, object);
}

/** Starts the built controller under its service account. Its kubeconfig is written to `folder`. */
export async function startController(
  server: RealServer,
  admin: KubeClient,
  folder: string,
): Promise<RunningProgram> {
  const account = { name: "clustermesh", namespace: CONTROLLER_NAMESPACE };
  const kubeconfig = await writeKubeconfig(server, admin, account, folder);
  const flags = [`--kubeconfig=${kubeconfig}`, "--metrics-bind-address=0", "--health-probe-bind-address=0"];
  return startKg(["clustermesh", ...flags], CONTROLLER_NAMESPACE);
}
