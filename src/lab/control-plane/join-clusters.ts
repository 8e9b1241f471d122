/**
 * Joins clusters of a lab as a person does it: `kg clustermesh` beside the API server of one of them, the hub; credentials of the others in Secrets,
 * and one ClusterMesh. From the hub the controller reaches the other API servers across the internet.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { Daemon } from "../hosts/daemon.ts";
import type { Lab } from "../lab.ts";
import type { Cluster } from "./cluster.ts";
import { HUB_USER, hubPermissions, MEMBER_PERMISSIONS } from "./hub-permissions.ts";
import { type ClusterRanges, credentialSecret, HUB_NAMESPACE, meshObject } from "./mesh-of-clusters.ts";
import { untilServed } from "./until-served.ts";

const MESHES = `/apis/kilo.squat.ai/v1alpha1/namespaces/${HUB_NAMESPACE}/clustermeshes`;

/** As `kubectl apply --server-side` does it, so that people can go on with that. */
const AS_KUBECTL = "fieldManager=kubectl&force=true";
const APPLY = "application/apply-patch+yaml";

export interface JoinOptions {
  /** Name of the cluster in which the controller runs. */
  readonly hub: string;
  /** With the hub. */
  readonly members: readonly ClusterRanges[];
  readonly signal?: AbortSignal | undefined;
}

export interface JoinedClusters {
  readonly hub: Cluster;
  /** The controller that runs, or ran last. */
  readonly controller: Daemon;
  /** The ClusterMesh with these members, as JSON. */
  manifest(members: readonly ClusterRanges[]): string;
  /** Writes the object anew, with these members. What that changes takes a moment more. */
  setMembers(members: readonly ClusterRanges[]): Promise<void>;
  /** Starts the controller again whenever it has ended, until the signal. */
  keep(print: (text: string) => void, signal: AbortSignal): Promise<void>;
}

/** Starts the controller and writes the objects. Until clusters reach each other takes a moment more. */
export async function joinClusters(lab: Lab, options: JoinOptions): Promise<JoinedClusters> {
  const { members, signal } = options;
  const hub = lab.cluster(options.hub);
  const { api } = hub.controlPlane;
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: HUB_NAMESPACE } };
  await api.expect("POST", "/api/v1/namespaces", namespace);
  const others = members.map(({ name }) => name).filter((name) => name !== options.hub);
  await hub.controlPlane.grant(hubPermissions(others));
  for (const name of others) {
    const { controlPlane } = lab.cluster(name);
    await controlPlane.grant(MEMBER_PERMISSIONS);
    const secret = credentialSecret(name, controlPlane.kubeconfigOf(HUB_USER.name));
    await api.expect("POST", `/api/v1/namespaces/${HUB_NAMESPACE}/secrets`, secret);
  }
  let controller = await startController(lab, hub);
  // It brings the definition of ClusterMeshes.
  await withLastWords(controller, untilServed(api, MESHES, signal));
  const write = async (wanted: readonly ClusterRanges[]): Promise<void> => {
    const mesh = meshObject(wanted, options.hub);
    await api.expect("PATCH", `${MESHES}/${mesh.metadata.name}?${AS_KUBECTL}`, mesh, APPLY);
  };
  await write(members);
  return {
    hub,
    get controller() {
      return controller;
    },
    manifest: (wanted) => JSON.stringify(meshObject(wanted, options.hub), undefined, 2),
    setMembers: write,
    keep: async (print, ended) => {
      while (await endedBefore(controller, ended)) {
        print("kg clustermesh has ended; starting it again: what it made stands meanwhile");
        controller = await startController(lab, hub);
      }
    },
  };
}

/** Fails with what the controller said, and at once when it ends. */
async function withLastWords(controller: Daemon, work: Promise<void>): Promise<void> {
  const ended = controller.ended.then((status) => {
    throw new LabError("process", `cannot join clusters: kg clustermesh has ended with status ${status}`);
  });
  try {
    await Promise.race([work, ended]);
  } catch (error) {
    if (!(error instanceof LabError)) throw error;
    throw new LabError(error.code, `${error.message}\n${controller.tail(5)}`, { cause: error });
  }
}

/** Milliseconds until it is started again, as a kubelet would after its first back-off. */
const RESTART_DELAY = 1000;

/** Resolves to whether it has ended, a while ago, before the signal came. */
async function endedBefore(controller: Daemon, signal: AbortSignal): Promise<boolean> {
  const over = new Promise<void>((resolve) =>
    signal.addEventListener("abort", () => resolve(), { once: true }),
  );
  if (!signal.aborted) await Promise.race([over, controller.ended]);
  await sleep(RESTART_DELAY, undefined, { signal }).catch(() => undefined);
  return !signal.aborted;
}

/** With a certificate for a user; in a cluster its Pod has a service account. */
async function startController(lab: Lab, hub: Cluster): Promise<Daemon> {
  const host = hub.controlPlaneHost;
  if (host === undefined)
    throw new LabError("missing", `cannot start the controller: ${hub.name} has no API server`);
  const kubeconfig = lab.state.write("clustermesh.conf", hub.controlPlane.kubeconfigOf(HUB_USER.name));
  const command = [...lab.options.kg, "clustermesh", `--kubeconfig=${kubeconfig}`];
  return host.startDaemon("clustermesh", command, { POD_NAMESPACE: HUB_NAMESPACE });
}
