/** `kg clustermesh` with the account of its chart, in a real cluster. */
import type { KubeClient } from "../../../../src/kube/index.ts";
import { objectsOf, renderChart } from "../../../repo/charts/render.ts";
import { type RunningProgram, startKg, writeKubeconfig } from "./account-program.ts";
import { createStrictly } from "./created.ts";
import type { RealServer } from "./servers.ts";

/** A Secret with a kubeconfig that the chart lets it read. */
export const KUBECONFIG_SECRET = "cluster-b-kubeconfig";

/** Of that account. */
export const CONTROLLER_NAMESPACE = "kilo-system";

/** Makes its namespace too, and all else of the chart: every object is held against the server's schemas. */
export async function makeControllerAccount(server: RealServer): Promise<void> {
  await server.cluster.expect("POST", "/api/v1/namespaces", { metadata: { name: CONTROLLER_NAMESPACE } });
  const rendering = { chart: "clustermesh", release: "clustermesh", namespace: CONTROLLER_NAMESPACE };
  const values = { kubeconfigSecrets: [KUBECONFIG_SECRET], replicaCount: 2 };
  for (const object of objectsOf(renderChart({ ...rendering, values }))) await createStrictly(server, object);
}

/** The built program, as it runs in a pod of this account. @param folder for its kubeconfig */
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
