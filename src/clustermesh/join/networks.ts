/** Which networks a cluster has, as far as it says so itself. What it does not say is left open, never guessed. */

import { projectNode } from "../../api/index.ts";
import { mergePrefixes, networkOf, type Prefix, parseInterfaceAddress, parsePrefix } from "../../ip/index.ts";
import { isForbidden, isNotFound, type KubeClient, NODES } from "../../kube/index.ts";
import { ANNOTATIONS, annotationsOf, type NodeObject } from "../../mesh/index.ts";
import { PODS, SERVICE_CIDRS } from "./resources.ts";

/** Kinds of networks that every cluster has. */
export type NetworkKind = "pods" | "services" | "tunnels";

/** What somebody said of a cluster's networks; undefined kinds are looked for. */
export interface GivenNetworks {
  readonly pods?: readonly Prefix[] | undefined;
  readonly services?: readonly Prefix[] | undefined;
  readonly tunnels?: readonly Prefix[] | undefined;
  /** Beside those: networks of hosts, further ranges. */
  readonly more?: readonly Prefix[] | undefined;
}

export interface FoundNetwork {
  readonly kind: NetworkKind | "more";
  readonly prefixes: readonly Prefix[];
  /** Who says so, for people. */
  readonly from: string;
  /** What may be wrong with it. */
  readonly caution?: string | undefined;
}

/** The kinds that are in the answer nowhere could not be found. @throws KubeError */
export async function findNetworks(
  client: KubeClient,
  given: GivenNetworks,
  signal?: AbortSignal,
): Promise<readonly FoundNetwork[]> {
  const { items } = await client.list(NODES, { signal });
  const nodes = items.map(projectNode(""));
  const flags = await controllerManagerFlags(client, signal);
  const found: readonly FoundNetwork[] = [
    first("pods", [
      [GIVEN, given.pods],
      ["kube-controller-manager", flags.get("--cluster-cidr")],
      ["pod CIDRs of its nodes", podNetworks(nodes), LATER_NODES],
    ]),
    first("tunnels", [
      [GIVEN, given.tunnels],
      ["tunnel addresses of its nodes", tunnelNetworks(nodes)],
    ]),
    first("services", [[GIVEN, given.services], ...(await toldServices(client, flags, signal))]),
    first("more", [[GIVEN, given.more]]),
  ].flat();
  return found;
}

/** An answer even if it is that there are none. */
const GIVEN = "given";

/** Service networks that the cluster itself says it has, whatever the others are told; none: it does not say. */
export async function ownServices(client: KubeClient, signal?: AbortSignal): Promise<readonly Prefix[]> {
  const flags = await controllerManagerFlags(client, signal);
  return first("services", await toldServices(client, flags, signal)).flatMap(({ prefixes }) => prefixes);
}

async function toldServices(
  client: KubeClient,
  flags: ReadonlyMap<string, readonly Prefix[]>,
  signal: AbortSignal | undefined,
): Promise<readonly Source[]> {
  return [
    ["ServiceCIDR", await serviceRanges(client, signal)],
    ["kube-controller-manager", flags.get("--service-cluster-ip-range")],
  ];
}

const LATER_NODES = "a node that joins later may get one outside of these; --pods says all";

type Source = readonly [from: string, prefixes: readonly Prefix[] | undefined, caution?: string];

function first(kind: FoundNetwork["kind"], sources: readonly Source[]): FoundNetwork[] {
  const source = sources.find(
    ([from, prefixes]) => prefixes !== undefined && (from === GIVEN || prefixes.length > 0),
  );
  if (source === undefined) return [];
  const [from, prefixes = [], caution] = source;
  return [{ kind, prefixes, from, caution }];
}

function podNetworks(nodes: readonly NodeObject[]): Prefix[] {
  const texts = nodes.flatMap(({ spec }) => spec?.podCIDRs ?? [spec?.podCIDR ?? ""]);
  return mergePrefixes(texts.flatMap((text) => parsePrefix(text) ?? []));
}

/** Kilo writes a node's tunnel address with the length of `--subnet`; some forks write a single address, which says nothing of the pool. */
function tunnelNetworks(nodes: readonly NodeObject[]): Prefix[] {
  const addresses = nodes.flatMap(
    (node) => parseInterfaceAddress(annotationsOf(node)[ANNOTATIONS.wireguardIP] ?? "") ?? [],
  );
  const pools = addresses.filter(({ address, length }) => length < (address.family === 4 ? 32 : 128));
  return mergePrefixes(pools.map(networkOf));
}

async function serviceRanges(client: KubeClient, signal: AbortSignal | undefined): Promise<Prefix[]> {
  const ranges = await orNothing(client.list(SERVICE_CIDRS, { signal }));
  return ranges.flatMap(({ spec }) => (spec?.cidrs ?? []).flatMap((text) => parsePrefix(text) ?? []));
}

/** Where the controller manager runs as a pod (kubeadm, kind), its command line names the ranges that it hands out. */
async function controllerManagerFlags(
  client: KubeClient,
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, readonly Prefix[]>> {
  const selection = { namespace: "kube-system", labelSelector: "component=kube-controller-manager" };
  const pods = await orNothing(client.list(PODS, { ...selection, signal }));
  const words = pods.flatMap(({ spec }) => commandWords(spec));
  return new Map(
    words.flatMap((word) => {
      const [, flag = "", value = ""] = /^(--[a-z-]+)=(.+)$/.exec(word) ?? [];
      const prefixes = value.split(",").flatMap((text) => parsePrefix(text) ?? []);
      return prefixes.length === 0 ? [] : [[flag, prefixes] as const];
    }),
  );
}

interface PodSpec {
  readonly containers?:
    | readonly {
        readonly command?: readonly string[] | undefined;
        readonly args?: readonly string[] | undefined;
      }[]
    | undefined;
}

function commandWords(spec: unknown): string[] {
  const { containers = [] } = (spec ?? {}) as PodSpec;
  return containers.flatMap(({ command = [], args = [] }) => [...command, ...args]);
}

/** What a cluster does not have, or does not let everybody read, is one source less. */
async function orNothing<T>(list: Promise<{ readonly items: readonly T[] }>): Promise<readonly T[]> {
  try {
    return (await list).items;
  } catch (error) {
    if (isNotFound(error) || isForbidden(error)) return [];
    throw error;
  }
}
