/** Builders for small planner inputs, and helpers that read the resulting plans. */
import { type Address, parseAddress } from "../../ip/index.ts";
import type { NodeObject } from "../../mesh/index.ts";
import { type PublicKey, publicKeyFromBytes } from "../../wireguard/index.ts";
import type { ClusterEntry, ClusterMeshObject, ClusterMeshStatus } from "../api/types.ts";
import type { ClusterId, ClusterView, DesiredPeer, PairPlan, PlanInput } from "./model.ts";
import { planClusters } from "./plan.ts";

export interface NodeOptions {
  readonly name: string;
  readonly key?: PublicKey | string | undefined;
  /** @default "10.244.1.0/24" */
  readonly pods?: readonly string[] | undefined;
  readonly wireguardIP?: string | undefined;
  readonly internal?: readonly string[] | undefined;
  readonly external?: readonly string[] | undefined;
  readonly location?: string | undefined;
  readonly granularity?: string | undefined;
  /** Without the `kilo.squat.ai/` prefix, such as `force-endpoint`. */
  readonly annotations?: Readonly<Record<string, string>> | undefined;
}

/** A Node with the annotations that its agent would publish. */
export function node(options: NodeOptions): NodeObject {
  const { internal = [], external = [], pods = ["10.244.1.0/24"] } = options;
  const annotations: Record<string, string | undefined> = {
    key: options.key,
    "wireguard-ip": options.wireguardIP,
    granularity: options.granularity,
    location: options.location,
    "internal-ip":
      internal[0] === undefined ? undefined : `${internal[0]}/${internal[0].includes(":") ? 64 : 24}`,
    endpoint: external[0] === undefined ? undefined : `${external[0]}:51820`,
    ...options.annotations,
  };
  const present = Object.entries(annotations).flatMap(([name, value]) =>
    value === undefined ? [] : [[`kilo.squat.ai/${name}`, value]],
  );
  return {
    metadata: { name: options.name, annotations: Object.fromEntries(present) },
    spec: { podCIDRs: pods, podCIDR: pods[0] },
    status: {
      addresses: [
        ...internal.map((address) => ({ type: "InternalIP", address })),
        ...external.map((address) => ({ type: "ExternalIP", address })),
      ],
    },
  };
}

/** A valid public key that is distinct for each number. */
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

export interface ClusterOptions extends Partial<Omit<ClusterView, "nodes">> {
  readonly nodes?: readonly NodeObject[];
  readonly entry?: Partial<ClusterEntry>;
  readonly networks: readonly string[];
}

export function view(options: Partial<ClusterView>): ClusterView {
  return { nodes: [], stale: new Set(), foreignKeys: new Map(), apiServer: [], ...options };
}

export interface MeshOptions {
  readonly name?: string;
  readonly namespace?: string;
  readonly createdAt?: string;
  readonly strictNetworks?: boolean;
  readonly status?: ClusterMeshStatus;
  readonly clusters: readonly ClusterEntry[];
}

export function mesh(options: MeshOptions): ClusterMeshObject {
  const { name = "mesh", namespace = "kilo", createdAt = "2026-01-01T00:00:00Z" } = options;
  return {
    metadata: { name, namespace, uid: `uid-of-${namespace}-${name}`, creationTimestamp: createdAt },
    spec: { clusters: options.clusters, strictNetworks: options.strictNetworks },
    status: options.status,
  };
}

/** An entry whose Secret has the same name, so that its cluster ID is `kilo/NAME/kubeconfig`. */
export function entry(
  name: string,
  allowedNetworks: readonly string[],
  overrides: Partial<ClusterEntry> = {},
): ClusterEntry {
  return { name, allowedNetworks, kubeconfigSecretRef: { name, key: "kubeconfig" }, ...overrides };
}

/** Planner input with one mesh, `kilo/mesh`, of these clusters. */
export function planInput(
  clusters: Readonly<Record<string, ClusterOptions>>,
  overrides: Partial<MeshOptions> & Pick<Partial<PlanInput>, "holderOf"> = {},
): PlanInput {
  const entries = Object.entries(clusters).map(([name, each]) => entry(name, each.networks, each.entry));
  return {
    meshes: [mesh({ clusters: entries, ...overrides })],
    clusters: new Map(
      Object.entries(clusters).map(([name, { networks, entry: _, ...rest }]) => [idOf(name), view(rest)]),
    ),
    holderOf: overrides.holderOf ?? (() => undefined),
  };
}

/** The cluster ID of an entry created by `entry` in the namespace `kilo`. */
export function idOf(name: string): ClusterId {
  return `kilo/${name}/kubeconfig`;
}

/** Plans the input and returns one pair. */
export function pair(input: PlanInput, source: string, target: string, meshId = "kilo/mesh"): PairPlan {
  const plan = planClusters(input).meshes.get(meshId);
  const found = plan?.members.find(({ name }) => name === source)?.targets.get(target);
  if (found === undefined) throw new Error(`no plan from ${source} to ${target}: ${plan?.blocked?.message}`);
  return found;
}

export interface PeerSummary {
  readonly name: string;
  readonly allowedIPs: readonly string[];
  readonly endpoint?: string | undefined;
  readonly keepalive: number;
}

export function summarizePeer({ name, text }: DesiredPeer): PeerSummary {
  const { spec } = JSON.parse(text);
  const { dnsOrIP = {}, port } = spec.endpoint ?? {};
  const endpoint = spec.endpoint && `${dnsOrIP.dns ?? dnsOrIP.ip}:${port}`;
  return { name, allowedIPs: spec.allowedIPs, endpoint, keepalive: spec.persistentKeepalive };
}

export function peersOf({ peers }: PairPlan): PeerSummary[] {
  return [...peers.values()].map(summarizePeer);
}

export function reasonsOf(problems: readonly { readonly reason: string }[]): string[] {
  return problems.map(({ reason }) => reason).sort();
}

/** Fixtures: clusters A and B have one node each, and A2 is an optional second node for A. */
export const A1: NodeOptions = {
  name: "a1",
  key: key(1),
  pods: ["10.1.1.0/24"],
  wireguardIP: "10.1.255.1/24",
  internal: ["192.168.1.1"],
  external: ["203.0.113.1"],
};
export const A2: NodeOptions = {
  ...A1,
  name: "a2",
  key: key(2),
  pods: ["10.1.2.0/24"],
  wireguardIP: "10.1.255.2/24",
  internal: ["192.168.1.2"],
  external: ["203.0.113.2"],
};
export const B1: NodeOptions = {
  name: "b1",
  key: key(11),
  pods: ["10.2.1.0/24"],
  wireguardIP: "10.2.255.1/24",
  internal: ["192.168.2.1"],
  external: ["203.0.113.11"],
};
export const A: ClusterOptions = { networks: ["10.1.0.0/16", "10.96.0.0/16"], nodes: [node(A1)] };
export const B: ClusterOptions = { networks: ["10.2.0.0/16"], nodes: [node(B1)] };

/** The allowed IPs of a's Peers in b, by node name. */
export function allowedIPsByNode(
  a: ClusterOptions,
  b: ClusterOptions = B,
): Record<string, readonly string[]> {
  return Object.fromEntries(
    peersOf(pair(planInput({ a, b }), "a", "b")).map((peer) => [
      peer.name.replace("mesh--a--", ""),
      peer.allowedIPs,
    ]),
  );
}
