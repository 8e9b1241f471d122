/**
 * Joins the clusters of a lab with one ClusterMesh and a kubeconfig Secret for each remote member. `kg
 * clustermesh` runs on the hub's control plane host, and reaches the other API servers over the internet.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../errors.ts";
import type { Daemon } from "../hosts/daemon.ts";
import type { Lab } from "../lab.ts";
import { waitUntilServed } from "./admin-client.ts";
import type { Cluster } from "./cluster.ts";
import { type ClusterRanges, credentialSecret, HUB_NAMESPACE, meshObject } from "./objects.ts";
import { HUB_USER, hubRbac, memberRbac } from "./rbac.ts";

const MESHES = `/apis/kilo.squat.ai/v1alpha1/namespaces/${HUB_NAMESPACE}/clustermeshes`;

/** Uses kubectl's field manager, so that users can continue with `kubectl apply --server-side`. */
const APPLY_QUERY = "fieldManager=kubectl&force=true";
const APPLY = "application/apply-patch+yaml";

export interface JoinOptions {
  /** The name of the cluster that runs the controller. */
  readonly hub: string;
  /** Includes the hub. */
  readonly members: readonly ClusterRanges[];
  readonly signal?: AbortSignal | undefined;
}

export interface JoinedClusters {
  readonly hub: Cluster;
  /** The most recent controller process, which may have exited. */
  readonly controller: Daemon;
  /** The ClusterMesh with these members, as JSON. */
  manifest(members: readonly ClusterRanges[]): string;
  /** Updates the ClusterMesh, without waiting for the controller to apply the change. */
  setMembers(members: readonly ClusterRanges[]): Promise<void>;
  /** Restarts the controller whenever it exits, until the signal aborts. */
  supervise(print: (text: string) => void, signal: AbortSignal): Promise<void>;
}

/** Starts the controller and creates the objects, without waiting for the clusters to connect. */
export async function joinClusters(lab: Lab, options: JoinOptions): Promise<JoinedClusters> {
  const { members, signal } = options;
  const hub = lab.cluster(options.hub);
  const { api } = hub.controlPlane;
  const namespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: HUB_NAMESPACE } };
  await api.expect("POST", "/api/v1/namespaces", namespace);
  // For `kgctl clustermesh join`. Only real API servers have service accounts.
  await api.expect("POST", "/api/v1/namespaces", { ...namespace, metadata: { name: "kilo-system" } });
  await api.send("POST", "/api/v1/namespaces/kilo-system/serviceaccounts", {
    metadata: { name: "clustermesh" },
  });
  const others = members.map(({ name }) => name).filter((name) => name !== options.hub);
  await hub.controlPlane.grant(hubRbac(others));
  for (const name of others) {
    const { controlPlane } = lab.cluster(name);
    await controlPlane.grant(memberRbac());
    const secret = credentialSecret(name, controlPlane.kubeconfigOf(HUB_USER.name));
    await api.expect("POST", `/api/v1/namespaces/${HUB_NAMESPACE}/secrets`, secret);
  }
  let controller = await startController(lab, hub);
  // The controller installs the ClusterMesh CRD.
  await whileControllerRuns(controller, waitUntilServed(api, MESHES, signal));
  const write = async (desired: readonly ClusterRanges[]): Promise<void> => {
    const mesh = meshObject(desired, options.hub);
    await api.expect("PATCH", `${MESHES}/${mesh.metadata.name}?${APPLY_QUERY}`, mesh, APPLY);
  };
  await write(members);
  return {
    hub,
    get controller() {
      return controller;
    },
    manifest: (desired) => JSON.stringify(meshObject(desired, options.hub), undefined, 2),
    setMembers: write,
    supervise: async (print, ended) => {
      while (await waitForRestart(controller, ended)) {
        print("kg clustermesh exited; restarting it (existing Peers are unaffected)");
        controller = await startController(lab, hub);
      }
    },
  };
}

/** Fails as soon as the controller exits, and appends the end of its log to errors. */
async function whileControllerRuns(controller: Daemon, work: Promise<void>): Promise<void> {
  const ended = controller.ended.then((status) => {
    throw new LabError("process", `cannot join clusters: kg clustermesh exited with status ${status}`);
  });
  try {
    await Promise.race([work, ended]);
  } catch (error) {
    if (!(error instanceof LabError)) throw error;
    throw new LabError(error.code, `${error.message}\n${controller.tail(5)}`, { cause: error });
  }
}

/** Imitates a kubelet's restart backoff. */
const RESTART_DELAY_MS = 1000;

/** Waits for the controller to exit, then for the restart delay. Returns false if the signal aborts. */
async function waitForRestart(controller: Daemon, signal: AbortSignal): Promise<boolean> {
  const aborted = new Promise<void>((resolve) =>
    signal.addEventListener("abort", () => resolve(), { once: true }),
  );
  if (!signal.aborted) await Promise.race([aborted, controller.ended]);
  await sleep(RESTART_DELAY_MS, undefined, { signal }).catch(() => undefined);
  return !signal.aborted;
}

/** The controller uses a client certificate here, with its service account's name. */
async function startController(lab: Lab, hub: Cluster): Promise<Daemon> {
  const host = hub.controlPlaneHost;
  if (host === undefined)
    throw new LabError("missing", `cannot start the controller: ${hub.name} has no API server`);
  const kubeconfig = lab.state.write("clustermesh.conf", hub.controlPlane.kubeconfigOf(HUB_USER.name));
  const command = [...lab.options.kg, "clustermesh", `--kubeconfig=${kubeconfig}`];
  return host.startDaemon("clustermesh", command, { POD_NAMESPACE: HUB_NAMESPACE });
}
