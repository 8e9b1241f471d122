/** Reads the dashboard's tables of multi-cluster Services and meshmesh members. */

import { activePod, findStatus } from "../../inspection/meshmesh/index.ts";
import { readServices } from "../../inspection/services/index.ts";
import type { KubeClient } from "../../kube/index.ts";
import { endpointText, linkText } from "../../meshmesh/model/index.ts";
import { errorMessage, InputError } from "../../runtime/index.ts";
import type { MemberRow, Reading, ServiceRow } from "../api/index.ts";

/** @throws KubeError */
export async function readServiceRows(client: KubeClient): Promise<Reading<readonly ServiceRow[]>> {
  try {
    const { services } = await readServices(client, {});
    return { value: services.map(({ createdAt, clusterMesh, type, ports, ...row }) => row) };
  } catch (error) {
    if (!(error instanceof InputError)) throw error;
    return { absent: "this cluster does not serve the Multi-Cluster Services API" };
  }
}

/** @throws KubeError, or InputError for an invalid status */
export async function readMemberRows(
  client: KubeClient,
  namespace: string,
): Promise<Reading<readonly MemberRow[]>> {
  const mesh = await findStatus({ client, namespace });
  if (mesh === undefined) return { absent: `meshmesh has published no status in the namespace ${namespace}` };
  const { record: own, phase, clusters } = mesh;
  const local = own && {
    name: own.name,
    id: own.id,
    isLocal: true,
    admission: phase,
    endpoint: endpointText(own),
  };
  const others = clusters.map(({ record, admission, reachable, entry, link }) => {
    const isGone = admission === "left" || admission === "evicted";
    return {
      name: record.name,
      id: record.id,
      isLocal: false,
      admission,
      endpoint: endpointText(isGone ? undefined : record),
      reachable: isGone ? undefined : reachable,
      entry,
      link: link && linkText(link),
    };
  });
  const error = await activePod({ client, namespace }).then(
    (pod) => (pod === undefined ? "no meshmesh pod runs, so this status is out of date" : undefined),
    (failure) => `cannot tell whether this status is current: ${errorMessage(failure)}`,
  );
  return { value: local === undefined ? others : [local, ...others], error };
}
