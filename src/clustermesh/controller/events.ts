/** Writes events of ClusterMeshes: each is told once, and lost when it cannot be written; status says the same. */
import { randomBytes } from "node:crypto";
import { EVENTS, type EventObject, type KubeClient } from "../../kube/index.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { CLUSTER_MESH_GROUP, CLUSTER_MESH_VERSION, PEER_LABELS } from "../api/names.ts";
import { type ClusterId, namespaceOf } from "../plan/index.ts";
import type { MeshEvent } from "../status/index.ts";
import type { Remains } from "./departures.ts";
import type { Surroundings } from "./surroundings.ts";

/** Whose events these are; the old operator's word (clustermesh-operator.md §5.3). */
const COMPONENT = "clustermesh-controller";

/** Events of one minute: 50 clusters that are lost at once are told, a mesh that flaps does not fill the hub. */
const MOST_A_MINUTE = 100;

/** The server's own limit of a message in events.k8s.io/v1. */
const LONGEST_MESSAGE = 1_024;

export class EventWriter {
  readonly #client: Pick<KubeClient, "create">;
  readonly #surroundings: Pick<Surroundings, "clock" | "log">;
  #minute = 0;
  #written = 0;

  constructor(client: Pick<KubeClient, "create">, surroundings: Pick<Surroundings, "clock" | "log">) {
    this.#client = client;
    this.#surroundings = surroundings;
  }

  write(events: readonly MeshEvent[]): void {
    for (const event of events) if (this.#mayWrite()) void this.#create(event);
  }

  #mayWrite(): boolean {
    const minute = Math.floor(this.#surroundings.clock.elapsed() / 60_000);
    if (minute !== this.#minute) this.#written = 0;
    this.#minute = minute;
    this.#written += 1;
    return this.#written <= MOST_A_MINUTE;
  }

  async #create(event: MeshEvent): Promise<void> {
    const { clock, log } = this.#surroundings;
    const time = new Date(clock.now()).toISOString().replace(/\.\d+Z$/, "Z");
    try {
      await this.#client.create(EVENTS, eventObject(event, time));
    } catch (error) {
      log.debug("cannot write an event", { reason: event.reason, error });
    }
  }
}

/** What the mesh could not take with it, and how to remove it by hand. */
export function leftBehindEvent(mesh: ClusterMeshObject, cluster: ClusterId, remains: Remains): MeshEvent {
  const { name, namespace, uid } = mesh.metadata;
  const count = remains.peers === undefined ? "maybe Peers" : `${remains.peers} Peers`;
  const why = remains.reason === undefined ? "" : ` (${remains.reason})`;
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
    message: `${count} of the mesh stay in cluster ${cluster}, which does not remove them${why}; once it is back: ${command}`,
  };
}

function eventObject({ regarding, type, reason, action, message }: MeshEvent, time: string): EventObject {
  return {
    metadata: {
      name: `${regarding.name.slice(0, 200)}.${randomBytes(8).toString("hex")}`,
      namespace: namespaceOf(regarding),
    },
    involvedObject: regarding,
    ...{ type, reason, action, message: message.slice(0, LONGEST_MESSAGE), count: 1 },
    ...{ firstTimestamp: time, lastTimestamp: time },
    source: { component: COMPONENT },
    reportingComponent: COMPONENT,
  };
}
