/** Looks up the addresses that overlays use as gateways: a node's internal IP or pod CIDR, or a link's address. */
import {
  type Address,
  containsAddress,
  type Family,
  type InterfaceAddress,
  type Prefix,
  parseAddress,
} from "../../ip/index.ts";
import type { NodeFacts } from "../facts/node.ts";
import type { NodeObject } from "../objects.ts";
import type { HostLink } from "../options.ts";

export function internalIPOf(node: NodeFacts, family: Family): Address | undefined {
  return node.internalIPs.find(({ address }) => address.family === family)?.address;
}

/** The first address of the node's IPv4 pod CIDR, such as 10.244.3.0. */
export function podBaseOf(node: NodeFacts): Address | undefined {
  return node.podCIDRs.find(({ family }) => family === 4)?.base;
}

/** The IP addresses in the status of the Node. */
export function statusAddresses({ status }: NodeObject): Address[] {
  return (status?.addresses ?? []).flatMap(({ address }) => parseAddress(address) ?? []);
}

export function linkNamed(links: readonly HostLink[], name: string): HostLink | undefined {
  return links.find((link) => link.name === name);
}

export function ipv4Of(link: HostLink | undefined): InterfaceAddress | undefined {
  return link?.addresses.find(({ address }) => address.family === 4);
}

/** The link's IPv4 address, if the CNI took it from somewhere other than the Node's pod CIDRs. */
export function addressOutside(podCIDRs: readonly Prefix[], link: HostLink | undefined): Address | undefined {
  const address = ipv4Of(link)?.address;
  return address && !podCIDRs.some((pods) => containsAddress(pods, address)) ? address : undefined;
}
