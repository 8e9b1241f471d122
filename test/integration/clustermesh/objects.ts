/** What the tests of joined clusters do to objects, and what they look for on hosts. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Cluster, type LabHost, patient } from "../../../src/lab/index.ts";

const NODES = "/api/v1/nodes";

interface NodeObject {
  readonly metadata: Readonly<Record<string, unknown>>;
  readonly [field: string]: unknown;
}

/** Takes a node out of its cluster: its agent ends, and the Node object goes. Gives the object. */
export async function forgetNode(cluster: Cluster, node: LabHost): Promise<NodeObject> {
  const path = `${NODES}/${node.name}`;
  const { api } = cluster.controlPlane;
  const object = (await api.expect("GET", path)) as NodeObject;
  await node.stopKg();
  await api.expect("DELETE", path);
  return object;
}

/** What a person says of a node; behind NAT nobody reaches it without. */
const KEEPALIVE = "kilo.squat.ai/persistent-keepalive";

/** Adds it as a kubelet would, and starts its agent. Nothing that an agent wrote comes back. */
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

export interface HeldPeer {
  readonly name: string;
  readonly publicKey: string;
  readonly allowedIPs: readonly string[];
}

export async function peersIn(cluster: Cluster): Promise<HeldPeer[]> {
  const { items } = await cluster.controlPlane.objects();
  const peers = items.filter(({ kind }) => kind === "Peer");
  return peers.map(({ metadata, spec }) => ({ name: metadata.name, ...(spec as Omit<HeldPeer, "name">) }));
}

const MESH = "/apis/kilo.squat.ai/v1alpha1/namespaces/clustermesh/clustermeshes/all";

/** Gives an entry of the ClusterMesh another name, and waits until all Peers in the hub have it. */
export async function renameEntry(hub: Cluster, before: string, after: string): Promise<void> {
  const { api } = hub.controlPlane;
  const { spec } = (await api.expect("GET", MESH)) as { readonly spec: { clusters: { name: string }[] } };
  const clusters = spec.clusters.map((entry) => (entry.name === before ? { ...entry, name: after } : entry));
  await api.expect("PATCH", MESH, { spec: { clusters } }, "application/merge-patch+json");
  const deadline = Date.now() + patient(30_000);
  const count = async (name: string) =>
    (await peersIn(hub)).filter((peer) => peer.name.startsWith(`all--${name}--`)).length;
  while ((await count(before)) > 0 || (await count(after)) === 0) {
    assert.ok(Date.now() < deadline, `the Peers of ${before} are not renamed to ${after}`);
    await sleep(100);
  }
}

/** Deletes the ClusterMesh and waits until it is gone: its Peers go first. */
export async function deleteMesh({ controlPlane: { api } }: Cluster): Promise<void> {
  await api.expect("DELETE", MESH);
  const deadline = Date.now() + patient(60_000);
  while ((await api.send("GET", MESH)).status !== 404) {
    assert.ok(Date.now() < deadline, "the ClusterMesh does not go");
    await sleep(100);
  }
}

/** All that a mesh leaves on a host: addresses, routes of all tables, rules, firewall, WireGuard. */
const LOOK = `
ip -o addr
ip route show table all
ip -6 route show table all
ip rule
nft list table inet kilomesh
wg show all allowed-ips
`;

/** Waits until none of these texts is seen on a host: Peers of other clusters stay for some seconds after their objects. Gives what is left. */
export async function tracesLeft(host: LabHost, texts: readonly string[]): Promise<string[]> {
  const deadline = Date.now() + patient(30_000);
  for (;;) {
    const found = await tracesOn(host, texts);
    if (found.length === 0 || Date.now() > deadline) return found;
    await sleep(500);
  }
}

/** The lines of it with one of these texts in them. */
export async function tracesOn(host: LabHost, texts: readonly string[]): Promise<string[]> {
  const lines = (await host.run(["sh", "-c", LOOK])).split("\n");
  assert.ok(lines.length > 10, `nothing is seen of ${host.name}`);
  return lines.filter((line) => texts.some((text) => line.includes(text)));
}
