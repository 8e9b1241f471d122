/** Reads the addresses in a Node's status. */
import {
  type Address,
  containsAddress,
  isLocal,
  isPublic,
  parseAddress,
  parsePrefix,
} from "../../ip/index.ts";
import { type Endpoint, type SocketEndpoint, socketEndpoint } from "../../wireguard/index.ts";
import type { NodeObject } from "../objects.ts";

/** The addresses of one type at which other hosts may reach the node without the mesh. */
export function nodeAddresses(node: NodeObject, type: "InternalIP" | "ExternalIP"): Address[] {
  return (node.status?.addresses ?? [])
    .flatMap((entry) => (entry.type === type && parseAddress(entry.address)) || [])
    .filter((address) => !isLocal(address) && !isPodAddress(node, address));
}

/**
 * Whether the address is in one of the node's pod CIDRs. A kubelet or a cloud controller may list the address of
 * a CNI's link in the Node's status, but it is reachable only through the network that the mesh has to build.
 */
export function isPodAddress({ spec }: NodeObject, address: Address): boolean {
  return [spec?.podCIDR ?? "", ...(spec?.podCIDRs ?? [])]
    .flatMap((text) => parsePrefix(text) ?? [])
    .some((pods) => containsAddress(pods, address));
}

const MAX_EXTERNAL_ENDPOINTS = 4;

const NONE: readonly SocketEndpoint[] = [];

/**
 * The ExternalIPs and public InternalIPs in a Node's status, with the port on which the node listens. A
 * dual-stack node behind a home router has its global IPv6 address as an InternalIP.
 */
export function externalEndpoints(
  node: NodeObject,
  announced: Endpoint | undefined,
): readonly SocketEndpoint[] {
  if (announced === undefined) return NONE;
  const endpoints = new Map<string, SocketEndpoint>();
  for (const { type, address: text } of node.status?.addresses ?? []) {
    const address = type === "ExternalIP" || type === "InternalIP" ? parseAddress(text) : undefined;
    if (address === undefined || isLocal(address) || isPodAddress(node, address)) continue;
    if (type === "InternalIP" && !isPublic(address)) continue;
    if (announced.kind === "address" && announced.address.text === address.text) continue;
    endpoints.set(address.text, socketEndpoint(address, announced.port));
  }
  return endpoints.size === 0 ? NONE : [...endpoints.values()].slice(0, MAX_EXTERNAL_ENDPOINTS);
}
