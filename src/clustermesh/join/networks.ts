/** Discovers a cluster's networks from its API objects. A network that they do not state is never guessed. */

import { projectNode } from "../../api/index.ts";
import { mergePrefixes, networkOf, type Prefix, parseInterfaceAddress, parsePrefix } from "../../ip/index.ts";
import { ignoreUnreadable, type KubeClient, NODES } from "../../kube/index.ts";
import { ANNOTATIONS, annotationsOf, type NodeObject } from "../../mesh/index.ts";
import { PODS, SERVICE_CIDRS } from "./resources.ts";

export type NetworkKind = "pods" | "services" | "tunnels";

/** Networks from the command line. Kinds that are undefined are discovered. */
export interface GivenNetworks {
  readonly pods?: readonly Prefix[] | undefined;
  readonly services?: readonly Prefix[] | undefined;
  readonly tunnels?: readonly Prefix[] | undefined;
  /** Additional networks, such as those of the hosts. */
  readonly more?: readonly Prefix[] | undefined;
}

export interface DiscoveredNetwork {
  readonly kind: NetworkKind | "more";
  readonly prefixes: readonly Prefix[];
  /** Where the value came from, for display. */
  readonly from: string;
  /** Why the value may be incomplete. */
  readonly warning?: string | undefined;
}

/** Omits the kinds that are neither given nor discoverable. @throws KubeError */
export async function discoverNetworks(
  client: KubeClient,
  given: GivenNetworks,
  signal?: AbortSignal,
): Promise<readonly DiscoveredNetwork[]> {
  const { items } = await client.list(NODES, { signal });
  const nodes = items.map(projectNode(""));
  const flags = await controllerManagerFlags(client, signal);
  return [
    given.pods === undefined ? discoverPods(nodes, flags) : firstAvailable("pods", [[GIVEN, given.pods]]),
    firstAvailable("tunnels", [
      [GIVEN, given.tunnels],
      ["tunnel addresses of its nodes", tunnelNetworks(nodes)],
    ]),
    firstAvailable("services", [[GIVEN, given.services], ...(await serviceSources(client, flags, signal))]),
    firstAvailable("more", [[GIVEN, given.more]]),
  ].flat();
}

/** A cloud's own allocator may give nodes a family that kube-controller-manager's flag does not have. */
function discoverPods(
  nodes: readonly NodeObject[],
  flags: ReadonlyMap<string, readonly Prefix[]>,
): DiscoveredNetwork[] {
  const configured = flags.get("--cluster-cidr") ?? [];
  const others = podNetworks(nodes).filter(({ family }) =>
    configured.every((prefix) => prefix.family !== family),
  );
  return [
    ...firstAvailable("pods", [["kube-controller-manager", configured]]),
    ...firstAvailable("pods", [["pod CIDRs of its nodes", others, FUTURE_NODES_WARNING]]),
  ];
}

/** The networks of one kind, from all sources. */
export function networksOfKind(networks: readonly DiscoveredNetwork[], kind: NetworkKind): Prefix[] {
  return networks.flatMap((network) => (network.kind === kind ? network.prefixes : []));
}

/** Unlike other sources, the command line counts even if its list is empty. */
const GIVEN = "given";

async function serviceSources(
  client: KubeClient,
  flags: ReadonlyMap<string, readonly Prefix[]>,
  signal: AbortSignal | undefined,
): Promise<readonly Source[]> {
  return [
    ["ServiceCIDR", await serviceRanges(client, signal)],
    ["kube-controller-manager", flags.get("--service-cluster-ip-range")],
  ];
}

const FUTURE_NODES_WARNING =
  "a future node may get a pod CIDR outside these; give the whole range with --pods";

type Source = readonly [from: string, prefixes: readonly Prefix[] | undefined, caution?: string];

function firstAvailable(kind: DiscoveredNetwork["kind"], sources: readonly Source[]): DiscoveredNetwork[] {
  const source = sources.find(
    ([from, prefixes]) => prefixes !== undefined && (from === GIVEN || prefixes.length > 0),
  );
  if (source === undefined) return [];
  const [from, prefixes = [], warning] = source;
  return [{ kind, prefixes, from, warning }];
}

function podNetworks(nodes: readonly NodeObject[]): Prefix[] {
  const texts = nodes.flatMap(({ spec }) => spec?.podCIDRs ?? [spec?.podCIDR ?? ""]);
  return mergePrefixes(texts.flatMap((text) => parsePrefix(text) ?? []));
}

/**
 * Kilo annotates the tunnel address with the prefix length of `--subnet`. Some forks write a host prefix,
 * which does not reveal the pool.
 */
function tunnelNetworks(nodes: readonly NodeObject[]): Prefix[] {
  const addresses = nodes.flatMap(
    (node) => parseInterfaceAddress(annotationsOf(node)[ANNOTATIONS.wireguardIP] ?? "") ?? [],
  );
  const pools = addresses.filter(({ address, length }) => length < (address.family === 4 ? 32 : 128));
  return mergePrefixes(pools.map(networkOf));
}

async function serviceRanges(client: KubeClient, signal: AbortSignal | undefined): Promise<Prefix[]> {
  const ranges = await itemsOrNone(client.list(SERVICE_CIDRS, { signal }));
  return ranges.flatMap(({ spec }) => (spec?.cidrs ?? []).flatMap((text) => parsePrefix(text) ?? []));
}

/** Reads the CIDR flags of kube-controller-manager, if it runs as a pod, as with kubeadm and kind. */
async function controllerManagerFlags(
  client: KubeClient,
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, readonly Prefix[]>> {
  const selection = { namespace: "kube-system", labelSelector: "component=kube-controller-manager" };
  const pods = await itemsOrNone(client.list(PODS, { ...selection, signal }));
  const args = pods.flatMap(({ spec }) => commandLine(spec));
  return new Map(
    args.flatMap((arg) => {
      const [, flag = "", value = ""] = /^(--[a-z-]+)=(.+)$/.exec(arg) ?? [];
      const prefixes = value.split(",").flatMap((text) => parsePrefix(text) ?? []);
      return prefixes.length === 0 ? [] : [[flag, prefixes] as const];
    }),
  );
}

interface PodSpec {
  readonly containers?: readonly { readonly command?: string[]; readonly args?: string[] }[];
}

function commandLine(spec: unknown): string[] {
  const { containers = [] } = (spec ?? {}) as PodSpec;
  return containers.flatMap(({ command = [], args = [] }) => [...command, ...args]);
}

/** A resource that is not served or not readable is skipped as a source. */
async function itemsOrNone<T>(list: Promise<{ readonly items: readonly T[] }>): Promise<readonly T[]> {
  return (await list.catch(ignoreUnreadable))?.items ?? [];
}
