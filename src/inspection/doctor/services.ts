/** Collects the evidence about multi-cluster Services, in clusters that use them. */
import { CLUSTER_ROLES, coreDnsProblems, readCoreDns, SERVICES_ROLE } from "../../clustermesh/index.ts";
import { type KubeClient, KubeError } from "../../kube/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { FailedRequest, ServicesEvidence } from "../../status/doctor/index.ts";
import { readServices } from "../services/read.ts";

/**
 * Undefined if the cluster does not use Kilomesh's Services, or if that is unknown. Another implementation of
 * the API may own its exports.
 * @param failures receives the failed requests of a cluster that is known to use them
 */
export async function readServicesEvidence(
  client: KubeClient,
  failures: FailedRequest[],
): Promise<ServicesEvidence | undefined> {
  const listing = await readServices(client, {}).catch(ignoreFailure);
  if (listing === undefined) return undefined;
  const { services } = listing;
  // Before the first import, only the role that `join --services` creates shows it.
  const isUsed =
    services.some(({ clusterMesh }) => clusterMesh !== null) ||
    (await client.get(CLUSTER_ROLES, SERVICES_ROLE).catch(ignoreFailure)) !== undefined;
  if (!isUsed) return undefined;
  const coreDns = await readCoreDns(client).catch((error) => {
    ignoreFailure(error);
    failures.push({ check: "objects", subject: "CoreDNS", message: error.message });
  });
  return {
    services,
    dns: coreDns
      ? { configMap: `kube-system/${coreDns.configMap}`, problems: coreDnsProblems(coreDns) }
      : undefined,
  };
}

function ignoreFailure(error: unknown): undefined {
  if (!(error instanceof KubeError || error instanceof InputError)) throw error;
}
