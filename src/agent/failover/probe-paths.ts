/** Chooses the addresses of a failover probe, and the route that it must take. Pure. */
import type { Probe } from "../../health/index.ts";
import { type Address, addressAt, containsAddress, type Family } from "../../ip/index.ts";
import { linkLocalOf, type Segment } from "../../mesh/index.ts";
import { isPodAddress } from "../probe/addressing.ts";
import type { HostSummary } from "../status/plan-summary.ts";
import type { MeshView, WitnessAddresses } from "./view.ts";

export interface ProbePath {
  readonly target: Address;
  readonly source?: Address | undefined;
  /** The required route: to the leader, into WireGuard, or over the link to the location's other nodes. */
  readonly through: "leader" | "mesh" | "private";
}

/** Undefined if this host has no suitable address, or the target is unknown. */
export function probePath(probe: Probe, mesh: MeshView, host: HostSummary): ProbePath | undefined {
  const contact = probe.kind === "node" ? mesh.contacts.get(probe.target) : undefined;
  if (probe.path === "lan") {
    const target = probe.kind === "router" ? host.router : contact?.address;
    return target && { target, through: "private" };
  }
  const witness = contact ? { tunnelAddress: contact.address } : mesh.witnesses.get(probe.target);
  if (witness === undefined) return undefined;
  if (probe.path !== "tunnel") return throughLeader(witness, mesh, host);
  const source = mesh.controlAddress;
  const target = witness.tunnelAddress;
  return source?.family === target.family ? { target, source, through: "mesh" } : undefined;
}

function throughLeader(
  { tunnelAddress, leader }: WitnessAddresses,
  mesh: MeshView,
  host: HostSummary,
): ProbePath | undefined {
  const source = sourceOf(tunnelAddress.family, mesh, host);
  if (source !== undefined) return { target: tunnelAddress, source, through: "leader" };
  // For example, an IPv6-only cluster with the default subnet, which is IPv4.
  const family = tunnelAddress.family === 4 ? 6 : 4;
  const pods = leader?.podCIDRs.find((prefix) => prefix.family === family);
  const target =
    host.hasPodGateways && pods && family === 6
      ? addressAt(pods, 1)
      : leader?.internalIPs.find(({ address }) => address.family === family)?.address;
  const otherSource = sourceOf(family, mesh, host);
  return target && otherSource && { target, source: otherSource, through: "leader" };
}

/**
 * The remote side must route the source back through the mesh. An address in the pod CIDR always is, and
 * firewalls treat it like a pod's, but the host has none before its first pod. A standby's internal IP is routed
 * back, even if it is also its endpoint, or is masqueraded by the leader.
 */
function sourceOf(family: Family, { ownNode }: MeshView, host: HostSummary): Address | undefined {
  const addresses = host.addresses.filter((address) => address.family === family);
  const isInternalIP = ({ text }: Address) =>
    ownNode.internalIPs.some(({ address }) => address.text === text);
  return addresses.find((address) => isPodAddress(ownNode, address)) ?? addresses.find(isInternalIP);
}

/** Whether a route with this gateway leads to the node, directly or through an overlay. */
export function isNextHopTo(node: Segment["leader"], gateway: Address): boolean {
  const own = [...node.internalIPs.map(({ address }) => address), node.otherIP, node.cniCompatibilityIP];
  return (
    own.some((address) => address?.text === gateway.text) ||
    node.podCIDRs.some((pods) => containsAddress(pods, gateway)) ||
    linkLocalOf(node)?.text === gateway.text
  );
}
