/** The parts of a gateway's state that give it a probe address: the address itself, and its policy routing. */
import {
  familyBits,
  hostPrefix,
  type InterfaceAddress,
  interfaceAddress,
  makeAddress,
  makePrefix,
} from "../../ip/index.ts";
import type { ReadyNode } from "../facts/readiness.ts";
import type { HostState } from "../host-state.ts";
import { PROBE_TABLE, RULE_PRIORITY } from "../names.ts";
import type { Problem } from "../problems.ts";
import { findKeyDuplicates } from "../topology/clones.ts";
import { gatewayCandidates } from "../topology/gateways.ts";
import { ownGateway, type Topology } from "../topology/topology.ts";
import { relayAddresses } from "./relays.ts";

/** One problem for all segments that could have a standby, but got no probe addresses. */
export function probeAddressProblems({ hasFailover, segments, peers, subnet }: Topology): Problem[] {
  const without = segments.filter(({ gateways, members }) => gateways.length === 0 && members.length > 1);
  if (!hasFailover || without.length === 0) return [];
  const duplicates = findKeyDuplicates(
    segments.flatMap(({ members }) => members),
    peers.map(({ facts }) => facts),
  );
  const [first, ...others] = without.filter(
    ({ members, elected }) => gatewayCandidates(members, elected, duplicates).length > 1,
  );
  if (first === undefined) return [];
  const more = others.length === 0 ? "" : ` and ${others.length} more`;
  const message = `subnet ${subnet.text} has no probe addresses left for the gateways of ${first.name}${more}`;
  return [{ object: { kind: "Option", name: "subnet" }, reason: "standby-address-missing", message }];
}

/**
 * The addresses of the mesh link while `leader` leads this host's segment. The elected node keeps the tunnel
 * address, because the Peers that it serves expect it there. The probe address has the full length, so that it
 * neither adds a route nor becomes a secondary address of the tunnel address.
 */
export function meshAddresses(topology: Topology, leader: ReadyNode | undefined): InterfaceAddress[] {
  const { own, hostname, subnet } = topology;
  if (own === undefined) return [];
  const holdsTunnelAddress = leader?.name === hostname || own.elected.name === hostname;
  const probeAddress = ownGateway(topology)?.probeAddress;
  return [
    ...(holdsTunnelAddress ? [interfaceAddress(own.tunnelAddress, subnet.length)] : []),
    ...(probeAddress ? [interfaceAddress(probeAddress, familyBits(probeAddress.family))] : []),
    ...relayAddresses(topology.relays),
  ];
}

/**
 * Sends everything from the probe address into this host's own tunnels. Reverse path filtering consults the rule
 * too, so it accepts the packets to that address from the mesh link, although the main table routes their
 * sources through the leader.
 */
export function probeRouting(topology: Topology): Pick<HostState, "routes" | "rules"> {
  const address = ownGateway(topology)?.probeAddress;
  if (address === undefined) return { routes: [], rules: [] };
  const destination = makePrefix(makeAddress(address.family, 0n), 0);
  return {
    routes: [{ kind: "unicast", destination, link: "mesh", table: PROBE_TABLE, metric: 0 }],
    rules: [{ priority: RULE_PRIORITY, from: hostPrefix(address), table: PROBE_TABLE }],
  };
}
