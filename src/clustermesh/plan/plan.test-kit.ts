/** Small hubs for the tests of this folder. */
import { type Address, parseAddress } from "../../ip/index.ts";
import type { NodeObject } from "../../mesh/index.ts";
import { type PublicKey, publicKeyFromBytes } from "../../wireguard/index.ts";
import type { ClusterEntry, ClusterMeshObject, ClusterMeshStatus } from "../api/mesh-object.ts";
import type { ClusterId, ClusterView, PairPlan, PlanInput, WantedPeer } from "./model.ts";
import { planClusters } from "./plan.ts";

export interface NodeSketch {
  readonly name: string;
  readonly key?: PublicKey | string | undefined;
  /** @default "10.244.1.0/24" */
  readonly pods?: readonly string[] | undefined;
  readonly wireguardIP?: string | undefined;
  readonly internal?: readonly string[] | undefined;
  readonly external?: readonly string[] | undefined;
  readonly location?: string | undefined;
  readonly granularity?: string | undefined;
  /** By short name, e.g. `force-endpoint`. */
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** A node whose agent has written what agents write. */
export function node(sketch: NodeSketch): NodeObject {
  const { internal = [], external = [], pods = ["10.244.1.0/24"] } = sketch;
  const annotations: Record<string, string | undefined> = {
    key: sketch.key,
    "wireguard-ip": sketch.wireguardIP,
    granularity: sketch.granularity,
    location: sketch.location,
    "internal-ip":
      internal[0] === undefined ? undefined : `${internal[0]}/${internal[0].includes(":") ? 64 : 24}`,
    endpoint: external[0] === undefined ? undefined : `${external[0]}:51820`,
    ...sketch.annotations,
  };
  const present = Object.entries(annotations).flatMap(([name, value]) =>
    value === undefined ? [] : [[`kilo.squat.ai/${name}`, value]],
  );
  return {
    metadata: { name: sketch.name, annotations: Object.fromEntries(present) },
    spec: { podCIDRs: pods, podCIDR: pods[0] },
    status: {
      addresses: [
        ...internal.map((address) => ({ type: "InternalIP", address })),
        ...external.map((address) => ({ type: "ExternalIP", address })),
      ],
    },
  };
}

/** A key that is easy to tell from others. */
export function key(number: number): PublicKey {
  const bytes = new Uint8Array(32);
  new DataView(bytes.buffer).setUint32(0, number + 1);
  const made = publicKeyFromBytes(bytes);
  if (made === undefined) throw new RangeError(`no key (${number})`);
  return made;
}

export function address(text: string): Address {
  const parsed = parseAddress(text);
  if (parsed === undefined) throw new TypeError(`not an address: ${text}`);
  return parsed;
}

export interface ClusterSketch extends Partial<Omit<ClusterView, "nodes">> {
  readonly nodes?: readonly NodeObject[];
  readonly entry?: Partial<ClusterEntry>;
  readonly networks: readonly string[];
}

export function view(sketch: Partial<ClusterView>): ClusterView {
  return { nodes: [], stale: new Set(), foreignKeys: new Map(), apiServer: [], ...sketch };
}

export interface MeshSketch {
  readonly name?: string;
  readonly namespace?: string;
  readonly createdAt?: string;
  readonly strictNetworks?: boolean;
  readonly status?: ClusterMeshStatus;
  readonly clusters: readonly ClusterEntry[];
}

export function mesh(sketch: MeshSketch): ClusterMeshObject {
  const { name = "mesh", namespace = "kilo", createdAt = "2026-01-01T00:00:00Z" } = sketch;
  return {
    metadata: { name, namespace, uid: `uid-of-${namespace}-${name}`, creationTimestamp: createdAt },
    spec: { clusters: sketch.clusters, strictNetworks: sketch.strictNetworks },
    status: sketch.status,
  };
}

/** An entry whose Secret has its name, so that its cluster is `kilo/NAME/kubeconfig`. */
export function entry(
  name: string,
  allowedNetworks: readonly string[],
  more: Partial<ClusterEntry> = {},
): ClusterEntry {
  return { name, allowedNetworks, kubeconfigSecretRef: { name, key: "kubeconfig" }, ...more };
}

/** One mesh `mesh` of these clusters, by name. */
export function hub(
  clusters: Readonly<Record<string, ClusterSketch>>,
  more: Partial<MeshSketch> & Pick<Partial<PlanInput>, "holderOf"> = {},
): PlanInput {
  const entries = Object.entries(clusters).map(([name, each]) => entry(name, each.networks, each.entry));
  return {
    meshes: [mesh({ clusters: entries, ...more })],
    clusters: new Map(
      Object.entries(clusters).map(([name, { networks, entry: _, ...rest }]) => [idOf(name), view(rest)]),
    ),
    holderOf: more.holderOf ?? (() => undefined),
  };
}

/** Of a cluster whose entry was made by `entry` in namespace `kilo`. */
export function idOf(name: string): ClusterId {
  return `kilo/${name}/kubeconfig`;
}

/** What one target gets of one source. */
export function pair(input: PlanInput, source: string, target: string, meshId = "kilo/mesh"): PairPlan {
  const plan = planClusters(input).meshes.get(meshId);
  const found = plan?.members.find(({ name }) => name === source)?.targets.get(target);
  if (found === undefined) throw new Error(`no plan from ${source} to ${target}: ${plan?.blocked?.message}`);
  return found;
}

export interface PeerWords {
  readonly name: string;
  readonly allowedIPs: readonly string[];
  readonly endpoint?: string | undefined;
  readonly keepalive: number;
}

/** What a wanted Peer says, in few words. */
export function read({ name, text }: WantedPeer): PeerWords {
  const { spec } = JSON.parse(text);
  const { dnsOrIP = {}, port } = spec.endpoint ?? {};
  const endpoint = spec.endpoint && `${dnsOrIP.dns ?? dnsOrIP.ip}:${port}`;
  return { name, allowedIPs: spec.allowedIPs, endpoint, keepalive: spec.persistentKeepalive };
}

/** All Peers of a pair, read. */
export function peersOf({ peers }: PairPlan): PeerWords[] {
  return [...peers.values()].map(read);
}

/** Reasons, sorted. */
export function reasonsOf(problems: readonly { readonly reason: string }[]): string[] {
  return problems.map(({ reason }) => reason).sort();
}

/** Two clusters of one node each, and a second node for the first. */
export const A1: NodeSketch = {
  name: "a1",
  key: key(1),
  pods: ["10.1.1.0/24"],
  wireguardIP: "10.1.255.1/24",
  internal: ["192.168.1.1"],
  external: ["203.0.113.1"],
};
export const A2: NodeSketch = {
  ...A1,
  name: "a2",
  key: key(2),
  pods: ["10.1.2.0/24"],
  wireguardIP: "10.1.255.2/24",
  internal: ["192.168.1.2"],
  external: ["203.0.113.2"],
};
export const B1: NodeSketch = {
  name: "b1",
  key: key(11),
  pods: ["10.2.1.0/24"],
  wireguardIP: "10.2.255.1/24",
  internal: ["192.168.2.1"],
  external: ["203.0.113.11"],
};
export const A: ClusterSketch = { networks: ["10.1.0.0/16", "10.96.0.0/16"], nodes: [node(A1)] };
export const B: ClusterSketch = { networks: ["10.2.0.0/16"], nodes: [node(B1)] };

/** Allowed IPs by node, as b gets them of a. */
export function carried(a: ClusterSketch, b: ClusterSketch = B): Record<string, readonly string[]> {
  return Object.fromEntries(
    peersOf(pair(hub({ a, b }), "a", "b")).map((peer) => [
      peer.name.replace("mesh--a--", ""),
      peer.allowedIPs,
    ]),
  );
}
