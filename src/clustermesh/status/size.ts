/** A status that its object can hold. */
import type { ClusterMeshStatus, ClusterStatus, TargetStatus } from "../api/mesh-object.ts";

/**
 * Characters of JSON. etcd takes 1.5 MB for a whole object, and spec, metadata and who owns which field need their part. 50 clusters with all their
 * 2,450 pairs take 250,000.
 */
const MOST_CHARACTERS = 800_000;

/** What is left out when it is too much, the least important first. Conditions, counts and claimed networks always stay. */
const CUTS: readonly ((cluster: ClusterStatus) => ClusterStatus)[] = [
  (cluster) => cluster,
  (cluster) => ({ ...cluster, targets: (cluster.targets ?? []).filter(isTelling) }),
  ({ targets: _targets, ...cluster }) => cluster,
  ({ targets: _targets, problems: _problems, leaders: _leaders, ...cluster }) => cluster,
];

export function fitted(status: ClusterMeshStatus): ClusterMeshStatus {
  let cut = status;
  for (const shorten of CUTS) {
    cut = { ...status, clusters: (status.clusters ?? []).map(shorten) };
    if (JSON.stringify(cut).length <= MOST_CHARACTERS) break;
  }
  return cut;
}

function isTelling({ held, error }: TargetStatus): boolean {
  return held !== undefined || error !== undefined;
}
