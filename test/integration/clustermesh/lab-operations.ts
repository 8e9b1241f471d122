/** API operations and host inspection for tests of the joined lab clusters. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, type LabHost, scaledTimeout } from "../../../src/lab/index.ts";

const NODES = "/api/v1/nodes";

interface NodeObject {
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly [field: string]: unknown;
}

/** Stops the node's agent and deletes its Node. Resolves to the deleted object. */
export async function deleteNode(cluster: Cluster, node: LabHost): Promise<NodeObject> {
  const path = `${NODES}/${node.name}`;
  const { api } = cluster.controlPlane;
  const object = (await api.expect("GET", path)) as NodeObject;
  await node.stopKg();
  await api.expect("DELETE", path);
  return object;
}

/** Set by the administrator, not by the agent. A node behind NAT is unreachable without it. */
const KEEPALIVE = "kilo.squat.ai/persistent-keepalive";

/** Registers the Node as a kubelet would, without the agent's annotations, and starts its agent. */
export async function registerNode(cluster: Cluster, node: LabHost, object: NodeObject): Promise<void> {
  const { name, labels } = object.metadata;
  const keepalive = (object.metadata.annotations as Readonly<Record<string, string>> | undefined)?.[
    KEEPALIVE
  ];
  const annotations = keepalive === undefined ? {} : { [KEEPALIVE]: keepalive };
  await cluster.controlPlane.api.expect("POST", NODES, {
    ...object,
    metadata: { name, labels, annotations },
  });
  await node.startKg();
}

export interface PeerSummary {
  readonly name: string;
  readonly publicKey: string;
  readonly allowedIPs: readonly string[];
}

export async function peersIn(cluster: Cluster): Promise<PeerSummary[]> {
  const { items } = await cluster.controlPlane.objects();
  const peers = items.filter(({ kind }) => kind === "Peer");
  return peers.map(({ metadata, spec }) => ({ name: metadata.name, ...(spec as Omit<PeerSummary, "name">) }));
}

const MESH = "/apis/kilo.squat.ai/v1alpha1/namespaces/clustermesh/clustermeshes/all";

/** Renames an entry of the ClusterMesh, and waits until the Peers on the hub have the new name. */
export async function renameEntry(hub: Cluster, before: string, after: string): Promise<void> {
  const { api } = hub.controlPlane;
  const { spec } = (await api.expect("GET", MESH)) as { readonly spec: { clusters: { name: string }[] } };
  const clusters = spec.clusters.map((entry) => (entry.name === before ? { ...entry, name: after } : entry));
  await api.expect("PATCH", MESH, { spec: { clusters } }, "application/merge-patch+json");
  const deadline = Date.now() + scaledTimeout(30_000);
  const count = async (name: string) =>
    (await peersIn(hub)).filter((peer) => peer.name.startsWith(`all--${name}--`)).length;
  while ((await count(before)) > 0 || (await count(after)) === 0) {
    assert.ok(Date.now() < deadline, `the Peers of ${before} are not renamed to ${after}`);
    await sleep(100);
  }
}

/** Deletes the ClusterMesh and waits until it is gone, which is after its Peers. */
export async function deleteMesh({ controlPlane: { api } }: Cluster): Promise<void> {
  await api.expect("DELETE", MESH);
  const deadline = Date.now() + scaledTimeout(60_000);
  while ((await api.send("GET", MESH)).status !== 404) {
    assert.ok(Date.now() < deadline, "the ClusterMesh was not deleted in time");
    await sleep(100);
  }
}

/** Prints all host state that a mesh can create. */
const DUMP_HOST_STATE = `
ip -o addr
ip route show table all
ip -6 route show table all
ip rule
nft list table inet kilomesh
wg show all allowed-ips
`;

/**
 * Waits until no host state contains these texts, and resolves to the lines that remain. Agents keep a
 * deleted Peer for some seconds.
 */
export async function waitForNoTraces(host: LabHost, texts: readonly string[]): Promise<string[]> {
  const deadline = Date.now() + scaledTimeout(30_000);
  for (;;) {
    const found = await tracesOn(host, texts);
    if (found.length === 0 || Date.now() > deadline) return found;
    await sleep(500);
  }
}

/** The lines of host state that contain one of these texts. */
export async function tracesOn(host: LabHost, texts: readonly string[]): Promise<string[]> {
  const lines = (await host.run(["sh", "-c", DUMP_HOST_STATE])).split("\n");
  assert.ok(lines.length > 10, `cannot read the host state of ${host.name}`);
  return lines.filter((line) => texts.some((text) => line.includes(text)));
}
