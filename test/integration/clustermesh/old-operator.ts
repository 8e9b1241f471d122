/** Peers as the kilo-clustermesh-operator writes them (clustermesh-operator.md §7, §8), for tests of taking them over. */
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
  /** Of the source, in the order of its list. */
  readonly nodes: readonly NodeObject[];
  /** Of the target. */
  readonly hearing: readonly NodeObject[];
}

/** Of a mesh without keepalives. */
export function oldPeers(pair: OldPair): JsonMap[] {
  const { mesh, source } = pair;
  const valid = pair.nodes.filter((node) => annotation(node, "key") !== "" && tunnelOf(node) !== "");
  return valid.map((node, index) => {
    const own = [podsOf(node), hostRoute(tunnelOf(node)), ...addresses(node, "InternalIP").map(hostRoute)];
    const allowedIPs = [...new Set([...own, ...(index === 0 ? residual(pair.allowedNetworks, valid) : [])])];
    const endpoint = heardAt(annotation(node, "key"), pair.hearing) ?? endpointOf(node);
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

/** What the first node carries beside its own: networks in which no valid node has anything. */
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

/** The first that is there: two annotations, an ExternalIP of IPv4, any other. */
function endpointOf(node: NodeObject): string | undefined {
  const external = addresses(node, "ExternalIP");
  const address = external.find((each) => !each.includes(":")) ?? external[0];
  return (
    annotation(node, "clustermesh-endpoint") ||
    annotation(node, "force-endpoint") ||
    (address && (address.includes(":") ? `[${address}]:51820` : `${address}:51820`))
  );
}

/** Where the first of the target's nodes hears a key: it goes before everything else. */
function heardAt(key: string, nodes: readonly NodeObject[]): string | undefined {
  const found = nodes.map((node) => JSON.parse(annotation(node, "discovered-endpoints") || "{}")[key]);
  const heard = found.find((each) => each !== undefined);
  return heard && `${heard.IP}:${heard.Port}`;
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
