/** A model of the Peers that kilo-clustermesh-operator writes, for adoption tests. */
import {
  containsAddress,
  containsPrefix,
  hostPrefix,
  parseAddress,
  parsePrefix,
} from "../../../src/ip/index.ts";
import type { JsonMap } from "../../../src/lab/control-plane/fake/index.ts";
import type { NodeObject } from "../../../src/mesh/index.ts";

export interface OldPair {
  readonly mesh: string;
  readonly source: string;
  readonly allowedNetworks: readonly string[];
  /** The source cluster's nodes, in list order. */
  readonly nodes: readonly NodeObject[];
  readonly targetNodes: readonly NodeObject[];
}

/** Models a mesh without persistent keepalives. */
export function oldPeers(pair: OldPair): JsonMap[] {
  const { mesh, source } = pair;
  const valid = pair.nodes.filter((node) => annotation(node, "key") !== "" && tunnelOf(node) !== "");
  return valid.map((node, index) => {
    const own = [podsOf(node), hostRoute(tunnelOf(node)), ...addresses(node, "InternalIP").map(hostRoute)];
    const allowedIPs = [...new Set([...own, ...(index === 0 ? residual(pair.allowedNetworks, valid) : [])])];
    const endpoint = discoveredEndpoint(annotation(node, "key"), pair.targetNodes) ?? endpointOf(node);
    return {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "Peer",
      metadata: {
        name: `${mesh}--${source}--${node.metadata.name}`,
        labels: { "kilo-clustermesh.io/mesh": mesh, "kilo-clustermesh.io/source-cluster": source },
      },
      spec: {
        allowedIPs,
        publicKey: annotation(node, "key"),
        ...(endpoint && { endpoint: peerEndpoint(endpoint) }),
      },
    };
  });
}

/** The networks in which no valid node has an address or a pod CIDR. The first node carries them. */
function residual(networks: readonly string[], nodes: readonly NodeObject[]): string[] {
  return networks.filter((text) => {
    const network = parsePrefix(text);
    if (network === undefined) return true;
    return !nodes.some((node) => {
      const pods = parsePrefix(podsOf(node));
      const hosts = [tunnelOf(node), ...addresses(node, "InternalIP")].flatMap(
        (host) => parseAddress(host) ?? [],
      );
      return (
        (pods !== undefined && containsPrefix(network, pods)) ||
        hosts.some((host) => containsAddress(network, host))
      );
    });
  });
}

/** In order of precedence: two annotations, an IPv4 ExternalIP, and any other ExternalIP. */
function endpointOf(node: NodeObject): string | undefined {
  const external = addresses(node, "ExternalIP");
  const address = external.find((each) => !each.includes(":")) ?? external[0];
  return (
    annotation(node, "clustermesh-endpoint") ||
    annotation(node, "force-endpoint") ||
    (address && (address.includes(":") ? `[${address}]:51820` : `${address}:51820`))
  );
}

/** The first endpoint that a target node discovered for the key. It overrides all others. */
function discoveredEndpoint(key: string, nodes: readonly NodeObject[]): string | undefined {
  const found = nodes.map((node) => JSON.parse(annotation(node, "discovered-endpoints") || "{}")[key]);
  const endpoint = found.find((each) => each !== undefined);
  return endpoint && `${endpoint.IP}:${endpoint.Port}`;
}

function peerEndpoint(text: string): JsonMap {
  const colon = text.lastIndexOf(":");
  const host = text.slice(0, colon).replace(/^\[(.*)\]$/, "$1");
  const isAddress = parseAddress(host) !== undefined;
  return { dnsOrIP: isAddress ? { ip: host } : { dns: host }, port: Number(text.slice(colon + 1)) };
}

function annotation({ metadata }: NodeObject, name: string): string {
  return metadata.annotations?.[`kilo.squat.ai/${name}`] ?? "";
}

function podsOf({ spec }: NodeObject): string {
  return spec?.podCIDRs?.[0] ?? "";
}

function tunnelOf(node: NodeObject): string {
  return annotation(node, "wireguard-ip").split("/")[0] ?? "";
}

function addresses({ status }: NodeObject, type: string): string[] {
  return (status?.addresses ?? []).flatMap((entry) => (entry.type === type ? entry.address : []));
}

function hostRoute(text: string): string {
  const address = parseAddress(text);
  return address === undefined ? text : hostPrefix(address).text;
}
