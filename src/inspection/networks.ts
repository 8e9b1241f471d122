/** Finds the networks that a cluster uses: those of its Nodes, and the pod and Service ranges. */
import { discoverNetworks } from "../clustermesh/index.ts";
import { hostPrefix, networkOf, type Prefix, parseAddress, parsePrefix } from "../ip/index.ts";
import type { KubeClient } from "../kube/index.ts";
import { meshMode, nodeFacts, type PlanInput } from "../mesh/index.ts";

export interface UsedNetwork {
  readonly prefix: Prefix;
  /** For messages, such as `a pod CIDR of Node a1`. */
  readonly use: string;
}

export interface ClusterNetworks {
  /** What a Peer's address must not overlap, apart from other Peers. */
  readonly used: readonly UsedNetwork[];
  /** From the ServiceCIDR API, kube-controller-manager or the agents' flags. Empty if none has it. */
  readonly services: readonly Prefix[];
}

/** Sources that the user may not read are skipped. */
export async function readNetworks(
  client: KubeClient,
  input: Pick<PlanInput, "nodes" | "options">,
): Promise<ClusterNetworks> {
  const discovered = await discoverNetworks(client, {});
  const ofKind = (kind: string) =>
    discovered.flatMap((network) => (network.kind === kind ? network.prefixes : []));
  const services = ofKind("services").length > 0 ? ofKind("services") : input.options.serviceCIDRs;
  return {
    services,
    used: [
      ...meshNetworks(input),
      ...usedAs("the Service range", services),
      ...usedAs("the pod range", ofKind("pods")),
    ],
  };
}

/** Skips default routes. They contain every address, and any longer prefix takes precedence over them. */
export function usedAs(use: string, prefixes: readonly Prefix[]): UsedNetwork[] {
  return prefixes.filter(({ length }) => length > 0).map((prefix) => ({ prefix, use }));
}

/** The tunnel subnet, the agents' Service ranges, and the networks of all Nodes, ready or not. */
export function meshNetworks({ nodes, options }: Pick<PlanInput, "nodes" | "options">): UsedNetwork[] {
  const context = { mode: meshMode(nodes), topologyLabel: options.topologyLabel };
  return [
    ...usedAs("the tunnel subnet", [options.subnet]),
    ...usedAs("the Service range", options.serviceCIDRs),
    ...nodes.flatMap((node) => {
      const { name, internalIPs, endpoints, allowedLocationIPs } = nodeFacts(node, context).facts;
      const pods = [node.spec?.podCIDR ?? "", ...(node.spec?.podCIDRs ?? [])];
      const addresses = [
        ...(node.status?.addresses ?? []).flatMap(({ address }) => parseAddress(address) ?? []),
        ...endpoints.flatMap((endpoint) => (endpoint.kind === "address" ? [endpoint.address] : [])),
      ];
      return [
        ...usedAs(
          `a pod CIDR of Node ${name}`,
          pods.flatMap((text) => parsePrefix(text) ?? []),
        ),
        ...usedAs(`an address of Node ${name}`, addresses.map(hostPrefix)),
        ...usedAs(`the network of Node ${name}`, internalIPs.map(networkOf)),
        ...usedAs(`an allowed-location-ip of Node ${name}`, allowedLocationIPs),
      ];
    }),
  ];
}
