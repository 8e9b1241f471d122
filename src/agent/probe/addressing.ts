/**
 * The addresses of a probe, and the route that it must take. The path checks, doctor's rounds, MTU discovery,
 * vouching and detours all build their probes here, and the prober checks that route before each packet. Pure.
 */
import { type Address, containsAddress, containsPrefix, familyBits, networkOf } from "../../ip/index.ts";
import type { EchoRequest } from "../../linux/index.ts";
import { type Route, type Segment, type Topology, VXLAN_LINK } from "../../mesh/index.ts";
import type { ProbePath } from "../../status/index.ts";
import type { PeerConfig } from "../../wireguard/index.ts";

/** The size of `ping`'s default packet. It passes any path, whatever its MTU. */
export const SMALL_BYTES = 84;

export interface Probe extends Pick<EchoRequest, "source" | "through"> {
  readonly path: ProbePath;
  readonly address: Address;
}

export interface ProbeTarget extends Probe {
  readonly node: string;
  readonly via?: string | undefined;
  /** The largest packet that the path should carry. */
  readonly mtu: number;
  /** Whether to let the other end of the tunnel send first. True at exactly one end. */
  readonly yields?: boolean | undefined;
}

/** With a port, it is also a request for a TCP connection attempt. */
export function echoRequest(probe: Probe, timeoutMs: number, size = SMALL_BYTES): EchoRequest {
  const { path, address: target, source, through } = probe;
  return { target, source, through, isForwarded: path === "forwarded", size, dontFragment: true, timeoutMs };
}

export function tunnelProbe({ wireguardIP }: Topology, address: Address): Probe {
  const source = wireguardIP?.address.family === address.family ? wireguardIP.address : undefined;
  return { path: "tunnel", address, source, through: "mesh" };
}

/**
 * A plain probe of a neighbour's internal IP. If the link to a shared network is down, the default route would
 * carry the probe to the Internet. The way to another network is the host's own affair.
 */
export function directProbe(
  ownNode: Segment["leader"],
  privateLink: string | undefined,
  address: Address,
): Probe {
  const isOnLan = ownNode.internalIPs.some((own) => containsAddress(networkOf(own), address));
  return { path: "direct", address, through: isOnLan && privateLink ? { lan: privateLink } : "any" };
}

/** One of a peer's single addresses. One in the subnet is best, because an internal IP may bypass the mesh. */
export function singleAddress({ allowedIPs }: PeerConfig, { subnet }: Topology): Address | undefined {
  const hosts = allowedIPs.filter(({ family, length }) => length === familyBits(family));
  return (hosts.find((each) => containsPrefix(subnet, each)) ?? hosts[0])?.base;
}

/** The kernel does not report the outer destination of a VXLAN route as its gateway. */
export function throughOf({ link, gateway }: Route): Probe["through"] {
  if (link === "mesh") return link;
  return link === "vxlan" || gateway === undefined ? VXLAN_LINK : gateway;
}

export function isPodAddress({ podCIDRs }: Segment["leader"], address: Address): boolean {
  return podCIDRs.some((pods) => containsAddress(pods, address));
}
