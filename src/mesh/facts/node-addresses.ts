/** Reads the addresses in a Node's status. */
import { type Address, containsAddress, isLocal, parseAddress, parsePrefix } from "../../ip/index.ts";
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
