/** The controller's Events, which are written in the namespace of their mesh. */
import { EventWriter, type KubeClient } from "../../kube/index.ts";
import { shellQuote } from "../../text/index.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, PEER_LABELS } from "../api/names.ts";
import type { MeshReason } from "../api/reasons.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import type { ClusterId } from "../plan/index.ts";
import { SERVICE_LABELS } from "../services/api/names.ts";
import type { ClusterDependencies } from "../sources/kubernetes/dependencies.ts";
import type { MeshEvent } from "../status/index.ts";
import type { RemainingPeers } from "./mesh-reconciler.ts";

/** The component name that kilo-clustermesh-operator uses. */
const COMPONENT = "clustermesh-controller";

export function createEventWriter(
  client: Pick<KubeClient, "create">,
  { clock, log }: Pick<ClusterDependencies, "clock" | "log">,
): EventWriter {
  return new EventWriter({ client, component: COMPONENT, clock, log });
}

export function leftBehindEvents(
  { metadata: { name, namespace, uid } }: ClusterMeshObject,
  cluster: ClusterId,
  { peers, services = 0, reason }: RemainingPeers,
): MeshEvent[] {
  const apiVersion = `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`;
  const cause = reason === undefined ? "" : ` (${reason})`;
  const event = (eventReason: MeshReason, subject: string, command: string): MeshEvent => ({
    regarding: { apiVersion, kind: "ClusterMesh", name, namespace, uid },
    type: "Warning",
    reason: eventReason,
    action: "Reconcile",
    message: `${subject} in cluster ${cluster}${cause}; to remove them, run there: ${command}`,
  });
  const events: MeshEvent[] = [];
  if (peers !== 0) {
    const subject =
      peers === undefined ? "Peers of the mesh may remain" : `${peers} Peers of the mesh remain`;
    events.push(event("PeersLeftBehind", subject, `kubectl delete peers -l ${PEER_LABELS.owner}=${uid}`));
  }
  if (services !== 0) {
    const command = `kubectl delete serviceimports,services,endpointslices -A -l ${SERVICE_LABELS.mesh}=${shellQuote(name)}`;
    events.push(event("ServicesLeftBehind", "imported Services may remain", command));
  }
  return events;
}
