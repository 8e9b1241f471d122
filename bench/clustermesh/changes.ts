/** Adds, changes and removes nodes and clusters, and measures the effect on the other clusters. */
import { setTimeout as sleep } from "node:timers/promises";
import { applyFault, CLUSTER_RANGES, type LabHost, waitUntilClosed } from "../../src/lab/index.ts";
import { deleteNode, registerNode, tracesOn } from "../../test/integration/clustermesh/lab-operations.ts";
import { MEMBERS } from "../../test/integration/clustermesh/start-joined.ts";
import { type Device, deviceOf } from "../mesh/demo-mesh.ts";
import type { ClusterName, JoinedMesh } from "./joined-mesh.ts";

const TIMEOUT_MS = 60_000;

/** Long enough for every agent to apply a change. */
const SETTLE_MS = 3_000;

/**
 * Seconds from the start of a new node's agent until pods on all nodes of the other clusters reach its pod.
 */
export async function addNode(mesh: JoinedMesh, cluster: ClusterName, name: string): Promise<number> {
  const node = mesh.lab.host(name);
  const paths = mesh.pathsAcross(cluster, ({ from, to }) => [from.name, to.name].includes(name));
  const object = await deleteNode(mesh.lab.cluster(cluster), node);
  await replaceMachine(node);
  // Agents keep a deleted Peer for a grace period.
  const left = await waitUntilClosed(paths, { deadline: TIMEOUT_MS });
  if (left.length > 0) throw new Error(`${name} is still reachable after it left its cluster`);
  // Ping streams give a resolution of 10 ms, which path probes with their timeouts do not.
  const sources = paths.filter(({ to }) => to.name === name).map(({ from }) => from.name);
  const streams = await Promise.all(sources.map((from) => mesh.stream(from, name)));
  await registerNode(mesh.lab.cluster(cluster), node, object);
  const startedAt = node.kg?.startedAt ?? Date.now();
  await mesh.untilOk(paths);
  const results = await Promise.all(streams.map((stream) => stream.stop()));
  const answers = results.map(({ outages }) => outages[0]?.until ?? Number.NaN);
  return (Math.max(...answers) - startedAt) / 1000;
}

/** A new machine has a new key and no sessions. The old interface would keep the paths working with the old key. */
async function replaceMachine(node: LabHost): Promise<void> {
  await node.run(["ip", "link", "del", "kilo0"]);
  await node.run(["rm", "-r", "/var/lib/kilo/key"]);
}

export interface EndpointChange {
  /** The highest number of Peers written in one cluster. */
  readonly written: number;
  /** WireGuard peers of other nodes whose configuration changed, on all hosts. */
  readonly othersTouched: number;
}

export async function changeEndpoint(mesh: JoinedMesh): Promise<EndpointChange> {
  const targets = ["two", "three"] as const;
  const peersBefore = await Promise.all(targets.map((target) => mesh.peers(target)));
  const key = [...(peersBefore[0]?.values() ?? [])].find(({ metadata }) => metadata.name.endsWith("one-1"))
    ?.spec.publicKey;
  const devicesBefore = await devicesOf(mesh);
  const { controlPlane } = mesh.lab.cluster("one");
  await controlPlane.patchNode("one-1", {
    metadata: { annotations: { "kilo.squat.ai/clustermesh-endpoint": "[2001:db8:1::11]:51821" } },
  });
  await sleep(SETTLE_MS);
  const devices = await devicesOf(mesh);
  const peers = await Promise.all(targets.map((target) => mesh.peers(target)));
  await controlPlane.patchNode("one-1", {
    metadata: { annotations: { "kilo.squat.ai/clustermesh-endpoint": null } },
  });
  await sleep(SETTLE_MS);
  const written = peers.map((now, i) => {
    const version = (name: string) => peersBefore[i]?.get(name)?.metadata.resourceVersion;
    return [...now.values()].filter(({ metadata }) => version(metadata.name) !== metadata.resourceVersion)
      .length;
  });
  if (written.includes(0)) throw new Error("an endpoint changed, and no Peer did");
  const othersTouched = [...devices].flatMap(([node, device]) => {
    const before = devicesBefore.get(node);
    return [...device].filter(([other, { configuration }]) => {
      return other !== key && before?.get(other)?.configuration !== configuration;
    });
  });
  return { written: Math.max(...written), othersTouched: othersTouched.length };
}

export interface AnchorGone {
  /** From the deletion of the Node until the Service responds. */
  readonly seconds: number;
  /** The number of Peers that then carry the Service range. */
  readonly carriers: number;
}

/** The Service's pod runs on the last node, so the other node must be the anchor that is lost. */
export async function loseAnchor(mesh: JoinedMesh): Promise<AnchorGone> {
  const cluster = mesh.lab.cluster("two");
  const [node, last] = cluster.nodes;
  if (node === undefined || last === undefined) throw new Error("cluster two has fewer than two nodes");
  const { service } = mesh.side("two");
  const paths = mesh.pathsAcross("two", ({ to }) => to === service);
  if (!(await carriersOfServices(mesh)).includes(node.name)) {
    const object = await deleteNode(cluster, last);
    await untilCarriedBy(mesh, node.name);
    await registerNode(cluster, last, object);
    await mesh.untilOk(paths);
  }
  const heal = await applyFault(mesh.lab, { fault: "cut", host: node.name });
  const object = await deleteNode(cluster, node);
  const gone = Date.now();
  await untilCarriedBy(mesh, last.name);
  await mesh.untilOk(paths);
  const seconds = (Date.now() - gone) / 1000;
  const carriers = (await carriersOfServices(mesh)).length;
  await heal();
  await registerNode(cluster, node, object);
  await mesh.untilOk(mesh.pathsAcross("two", ({ from, to }) => [from.name, to.name].includes(node.name)));
  return { seconds, carriers };
}

/** The nodes of cluster two whose Peers in cluster one carry its Service range. */
async function carriersOfServices(mesh: JoinedMesh): Promise<string[]> {
  const peers = [...(await mesh.peers("one")).values()];
  const carriers = peers.filter(({ spec }) => spec.allowedIPs.includes(CLUSTER_RANGES.two.services));
  return carriers.map(({ metadata }) => metadata.name.split("--").at(-1) ?? "");
}

async function untilCarriedBy(mesh: JoinedMesh, name: string): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS;
  while ((await carriersOfServices(mesh)).join() !== name) {
    if (Date.now() > deadline) throw new Error(`the Service range did not move to ${name}`);
    await sleep(50);
  }
}

/** Recreates all nodes of a cluster with new keys. Returns the number of Peers that still have old keys. */
export async function rebuildCluster(mesh: JoinedMesh): Promise<number> {
  const cluster = mesh.lab.cluster("three");
  const oldKeys = new Set<string>();
  for (const { metadata, spec } of (await mesh.peers("one")).values()) {
    if (metadata.name.includes("--three--")) oldKeys.add(spec.publicKey);
  }
  if (oldKeys.size === 0) throw new Error("there are no Peers of the cluster");
  const objects = await Promise.all(cluster.nodes.map((node) => deleteNode(cluster, node)));
  await Promise.all(cluster.nodes.map(replaceMachine));
  await Promise.all(
    cluster.nodes.map((node, i) =>
      objects[i] === undefined ? undefined : registerNode(cluster, node, objects[i]),
    ),
  );
  await mesh.untilOk(mesh.pathsAcross("three", () => true));
  const peers = [...(await mesh.peers("one")).values(), ...(await mesh.peers("two")).values()];
  return peers.filter(({ spec }) => oldKeys.has(spec.publicKey)).length;
}

/**
 * Removes a cluster from the mesh. Returns how many references to its ranges remain on other hosts after 30
 * s.
 */
export async function removeCluster(mesh: JoinedMesh): Promise<number> {
  await mesh.joined.setMembers(MEMBERS.filter(({ name }) => name !== "three"));
  const { pods, services, tunnels } = CLUSTER_RANGES.three;
  const texts = [pods, services, tunnels].map((range) => ` ${range.replace("0.0/16", "")}`);
  const nodes = [...mesh.lab.cluster("one").nodes, ...mesh.lab.cluster("two").nodes];
  const deadline = Date.now() + 30_000;
  for (;;) {
    const traces = (await Promise.all(nodes.map((node) => tracesOn(node, texts)))).flat();
    if (traces.length === 0 || Date.now() > deadline) return traces.length;
    await sleep(500);
  }
}

async function devicesOf(mesh: JoinedMesh): Promise<ReadonlyMap<string, Device>> {
  const entries = mesh.lab.nodes.map(async (node) => [node.name, await deviceOf(node)] as const);
  return new Map(await Promise.all(entries));
}
