/** How packets travel inside a location: directly, through IPIP, or through another CNI's overlay. */
import {
  type Address,
  addressAt,
  containsAddress,
  type Family,
  interfaceAddress,
  networkOf,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { IpipLink } from "../host-state.ts";
import type { Compatibility, Encapsulation, MeshOptions, OwnHost } from "../options.ts";
import type { Topology } from "./topology.ts";

export interface LocationRules {
  /** Whether Kilomesh manages routes inside the location. */
  readonly local: boolean;
  readonly encapsulate: Encapsulation;
  readonly compatibility: Compatibility;
}

/** The next hop towards a node in the same location. Undefined if it has no address of this family. */
export function nextHop(node: NodeFacts, family: Family, compatibility: Compatibility): Address | undefined {
  if (compatibility === "none") return internalIPOf(node, family);
  const podBase = node.podCIDRs.find((prefix) => prefix.family === family)?.base;
  if (compatibility === "flannel") return podBase;
  return node.cniCompatibilityIP?.family === family ? node.cniCompatibilityIP : podBase;
}

export function internalIPOf(node: NodeFacts, family: Family): Address | undefined {
  return node.internalIPs.find(({ address }) => address.family === family)?.address;
}

/** Whether `from` encapsulates packets to `target`. IPIP needs IPv4 on both ends, but flannel does not. */
export function isEncapsulated(
  from: NodeFacts,
  target: Address,
  { encapsulate, compatibility }: Pick<LocationRules, "encapsulate" | "compatibility">,
): boolean {
  const supportsIpip = target.family === 4 && internalIPOf(from, 4) !== undefined;
  if (!supportsIpip && compatibility !== "flannel") return false;
  if (encapsulate !== "crosssubnet") return encapsulate === "always";
  const isSameSubnet = from.internalIPs.some((own) => containsAddress(networkOf(own), target));
  return from.internalIPs.length > 0 && !isSameSubnet;
}

const IPIP_HEADER_BYTES = 20;

/** Granularity `full` sends everything through WireGuard, and flannel brings its own device. */
export function usesIpip({ encapsulate, granularity, compatibility }: MeshOptions): boolean {
  return encapsulate !== "never" && granularity !== "full" && compatibility !== "flannel";
}

/**
 * Plans the IPIP link. Returns undefined if IPIP is not used or the node has no IPv4 internal IP. With
 * `--local`, the link gets the first address of the pod CIDR. Its MTU fits both the mesh link and, with the
 * outer header, the local network.
 */
export function planIpipLink(topology: Topology, options: MeshOptions, own: OwnHost): IpipLink | undefined {
  const { ownNode } = topology;
  const internalIP = ownNode && internalIPOf(ownNode, 4);
  if (internalIP === undefined || !usesIpip(options)) return undefined;
  const podCIDR = ownNode?.podCIDRs.find(({ family }) => family === 4);
  const address = options.local && podCIDR ? addressAt(podCIDR, 1) : undefined;
  return {
    up: true,
    mtu: Math.min(own.mtu, (own.location?.mtu ?? Number.POSITIVE_INFINITY) - IPIP_HEADER_BYTES),
    addresses: address === undefined ? [] : [interfaceAddress(address, 32)],
    local: outerSource(internalIP, own),
  };
}

/** A forced internal IP may belong to a NAT router, but the kernel sends only from local addresses. */
function outerSource(internalIP: Address, { addresses, location }: OwnHost): Address {
  const isAssigned = addresses?.some(({ text }) => text === internalIP.text) ?? true;
  return isAssigned || location?.address.family !== 4 ? internalIP : location.address;
}
