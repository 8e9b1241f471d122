/** The API servers of a hub and of all clusters that it joins, in one process, each with its own port. */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  CLUSTER_MESH_CRD,
  type ClusterMeshObject,
  type ClusterView,
  planClusters,
} from "../../src/clustermesh/index.ts";
import { type FleetSize, fleet, fleetNode } from "../../src/clustermesh/plan/fleet.test-kit.ts";
import {
  type ApiServer,
  type JsonMap,
  makeCertificates,
  startApiServer,
} from "../../src/lab/control-plane/fake/index.ts";
import type { NodeObject } from "../../src/mesh/index.ts";
import { answer } from "./asked.ts";
import { FakeCluster } from "./cluster.ts";

export interface HubSize extends FleetSize {
  /** Whether the controller reaches the API servers by TLS. */
  readonly tls: boolean;
}

/** How the hub's API server is reached. */
export interface Access {
  readonly server: string;
  readonly ca: string;
}

const NAMESPACE = "kilo";

let size: HubSize;
let hub: ApiServer;
const clusters: FakeCluster[] = [];

export function serveClusters(): Promise<never> {
  return answer({ start, fill, move });
}

async function start(wanted: HubSize): Promise<Access> {
  size = wanted;
  const folder = await mkdtemp(join(tmpdir(), "kilomesh-hub-"));
  const { ca, server } = await makeCertificates(folder);
  const tls = size.tls ? server : undefined;
  await rm(folder, { recursive: true });
  const { meshes, clusters: views } = fleet(size);
  hub = await startApiServer({ ...(tls && { tls }), objects: [json(CLUSTER_MESH_CRD)] });
  hub.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: NAMESPACE } });
  for (const [id, { nodes }] of views) {
    const cluster = new FakeCluster(tls);
    clusters.push(cluster);
    for (const node of nodes) putNode(cluster, node);
    const data = { kubeconfig: Buffer.from(kubeconfig(await cluster.listen(), ca)).toString("base64") };
    const name = id.split("/")[1] ?? "";
    hub.put({ apiVersion: "v1", kind: "Secret", metadata: { name, namespace: NAMESPACE }, data });
  }
  for (const mesh of meshes) hub.put(json({ apiVersion: API_VERSION, kind: "ClusterMesh", ...mesh }));
  return { server: hub.url, ca };
}

/** All Peers stand as wanted, without a request. */
function fill(): number {
  const views = new Map<string, ClusterView>(fleet(size).clusters);
  const meshes = hub.list(API_VERSION, "ClusterMesh") as unknown as ClusterMeshObject[];
  const [plan] = planClusters({ meshes, clusters: views, holderOf: () => undefined }).meshes.values();
  let count = 0;
  for (const { targets } of plan?.members ?? []) {
    for (const [target, { peers }] of targets) {
      const cluster = clusters[Number(target.slice(1))];
      for (const { name, text } of peers.values()) cluster?.put("peers", name, text);
      count += peers.size;
    }
  }
  return count;
}

/** The endpoint of one node that leads changes. */
function move(port: number): void {
  const [cluster] = clusters;
  if (cluster !== undefined) putNode(cluster, fleetNode(0, 1, size, port));
}

const API_VERSION = "kilo.squat.ai/v1alpha1";

function putNode(cluster: FakeCluster, node: NodeObject): void {
  const annotations = {
    ...node.metadata.annotations,
    "kilo.squat.ai/last-seen": String(Math.floor(Date.now() / 1000)),
  };
  const metadata = { ...node.metadata, annotations };
  cluster.put("nodes", metadata.name, JSON.stringify({ ...node, metadata }));
}

function kubeconfig(server: string, ca: string): string {
  const cluster = { server, "certificate-authority-data": Buffer.from(ca).toString("base64") };
  return JSON.stringify({
    "current-context": "c",
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster }],
    users: [{ name: "u", user: { token: "t" } }],
  });
}

/** As it goes over the wire: without what is undefined. */
function json(value: unknown): JsonMap {
  return JSON.parse(JSON.stringify(value));
}
