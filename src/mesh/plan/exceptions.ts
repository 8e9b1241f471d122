/**
 * Every way in which a packet for a mesh address may leave a host outside the mesh. The threat model says why each
 * one cannot be closed, and a test keeps its list and this one equal.
 */

/** These depend on the destination, and are verdicts of the address table. */
export const ADDRESS_EXCEPTIONS = [
  // The nodes and allowed-location-ips of this location.
  "location",
  // The host's connected networks, and its routed networks inside a wider range.
  "local-network",
  // The address at which a node's tunnel ends.
  "endpoint",
  // The API server's address while it has no mesh route.
  "api-server",
  // The pods that another CNI routes inside this location.
  "other-cni",
  // The internal IP of a node that has no mesh route.
  "absent-node",
  // A range that has no mesh route and contains something that the host needs.
  "needed-range",
  // An internal IP that is being tried as an endpoint, for connections that already work.
  "established",
] as const;
export type AddressException = (typeof ADDRESS_EXCEPTIONS)[number];

/** These depend on the packet, and are rules of the firewall. */
export const PACKET_EXCEPTIONS = [
  "wireguard",
  "neighbour-discovery",
  "control-plane",
  "other-vpn",
  "no-next-hop",
] as const;
export type PacketException = (typeof PACKET_EXCEPTIONS)[number];

export function isException(verdict: string): verdict is AddressException {
  return (ADDRESS_EXCEPTIONS as readonly string[]).includes(verdict);
}
