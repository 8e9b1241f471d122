/**
 * Writes an Event for each status transition, in the namespace of the mesh. The recorder in `kube` does not
 * fit: it keeps one Event per ongoing problem of a cluster-scoped object.
 */
import { randomBytes } from "node:crypto";
import { EVENTS, type EventObject, type KubeClient } from "../../kube/index.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, PEER_LABELS } from "../api/names.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import { type ClusterId, namespaceOf } from "../plan/index.ts";
import type { ClusterDependencies } from "../sources/kubernetes/dependencies.ts";
import type { MeshEvent } from "../status/index.ts";
import type { RemainingPeers } from "./mesh-reconciler.ts";

/** The component name that kilo-clustermesh-operator uses. */
const COMPONENT = "clustermesh-controller";

/** Enough to report the loss of 50 clusters at once, while a flapping mesh cannot flood the hub. */
const MAX_EVENTS_PER_MINUTE = 100;

/** The API server's limit in events.k8s.io/v1. */
const MAX_MESSAGE_LENGTH = 1_024;

/** An Event that cannot be written is dropped, because the status has the same information. */
export class EventWriter {
  readonly #client: Pick<KubeClient, "create">;
  readonly #dependencies: Pick<ClusterDependencies, "clock" | "log">;
  #minute = 0;
  #countThisMinute = 0;

  constructor(client: Pick<KubeClient, "create">, dependencies: Pick<ClusterDependencies, "clock" | "log">) {
    this.#client = client;
    this.#dependencies = dependencies;
  }

  write(events: readonly MeshEvent[]): void {
    const { clock, log } = this.#dependencies;
    const minute = Math.floor(clock.elapsed() / 60_000);
    if (minute !== this.#minute) this.#countThisMinute = 0;
    this.#minute = minute;
    const time = new Date(clock.now()).toISOString().replace(/\.\d+Z$/, "Z");
    for (const event of events) {
      if (++this.#countThisMinute > MAX_EVENTS_PER_MINUTE) return;
      this.#client
        .create(EVENTS, eventObject(event, time))
        .catch((error: unknown) => log.debug("cannot write an Event", { reason: event.reason, error }));
    }
  }
}

export function leftBehindEvent(
  { metadata: { name, namespace, uid } }: ClusterMeshObject,
  cluster: ClusterId,
  { peers, reason }: RemainingPeers,
): MeshEvent {
  const subject = peers === undefined ? "Peers of the mesh may remain" : `${peers} Peers of the mesh remain`;
  const cause = reason === undefined ? "" : ` (${reason})`;
  const command = `kubectl delete peers -l ${PEER_LABELS.owner}=${uid}`;
  return {
    regarding: {
      apiVersion: `${CLUSTER_MESH_GROUP}/${CLUSTER_MESH_VERSION}`,
      kind: "ClusterMesh",
      name,
      namespace,
      uid,
    },
    type: "Warning",
    reason: "PeersLeftBehind",
    action: "Reconcile",
    message: `${subject} in cluster ${cluster}${cause}; to remove them, run there: ${command}`,
  };
}

function eventObject({ regarding, type, reason, action, message }: MeshEvent, time: string): EventObject {
  return {
    metadata: {
      name: `${regarding.name.slice(0, 200)}.${randomBytes(8).toString("hex")}`,
      namespace: namespaceOf(regarding),
    },
    involvedObject: regarding,
    type,
    reason,
    action,
    message: message.slice(0, MAX_MESSAGE_LENGTH),
    count: 1,
    firstTimestamp: time,
    lastTimestamp: time,
    source: { component: COMPONENT },
    reportingComponent: COMPONENT,
  };
}
