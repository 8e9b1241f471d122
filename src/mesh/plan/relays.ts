/** What relaying adds to a gateway: its relay addresses, their routes and allowed IPs. See `topology/relays.ts`. */
import {
  containsPrefix,
  familyBits,
  hostPrefix,
  type InterfaceAddress,
  interfaceAddress,
  type Prefix,
} from "../../ip/index.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import type { OwnHost } from "../options.ts";
import { type Relays, relayAddress, routedBlocks } from "../topology/relays.ts";
import { type RemoteEnd, remoteSegments, type Topology } from "../topology/topology.ts";

/** What the route for a relay's block must not capture. */
export function underlayOf({ connected = [], routed = [], apiServer = [], gateway }: OwnHost): Prefix[] {
  return [...connected, ...routed, ...[...apiServer, gateway ?? []].flat().map(hostPrefix)];
}

/** The link driver makes addresses of full length passive, so they are a source only where a route says so. */
export function relayAddresses(relays: Relays | undefined): InterfaceAddress[] {
  return relayRoutes(relays).flatMap(({ source }) =>
    source ? interfaceAddress(source, familyBits(source.family)) : [],
  );
}

/** The source makes the other end answer through the same relay. A standby uses its own tunnels too. */
export function relayRoutes(relays: Relays | undefined): Route[] {
  return routedBlocks(relays).map((destination) => ({
    kind: "unicast",
    destination,
    link: "mesh",
    source: relayAddress(destination, relays?.ownPosition),
    table: MAIN_TABLE,
    metric: 0,
  }));
}

/** The block if the remote gateway is a relay, and its address if this host is one. */
export function relayAllowedIPs(relays: Relays | undefined, { node, relay }: RemoteEnd): Prefix[] {
  if (relays === undefined || relay !== undefined) return [];
  const { usable, ownBlock, positions } = relays;
  const address = ownBlock && relayAddress(ownBlock, positions.get(node.publicKey));
  const blocks = usable.flatMap(({ publicKey, block }) => (publicKey === node.publicKey ? block : []));
  return address ? [...blocks, hostPrefix(address)] : blocks;
}

/** Whether an allowed IP is one of those. They belong to a node, and stay with it in a failover. */
export function isRelayPrefix(relays: Relays | undefined, prefix: Prefix): boolean {
  return routedBlocks(relays).some((block) => containsPrefix(block, prefix));
}

export function hasRelayedTunnels(topology: Topology): boolean {
  return (
    topology.relays !== undefined &&
    remoteSegments(topology).some(({ ends }) => ends.some(({ relay }) => relay !== undefined))
  );
}

/** The number of remote leaders that this host reaches through a relay, or would as the leader. */
export function relayedLeaders(topology: Topology): number {
  if (topology.relays === undefined) return 0;
  return remoteSegments(topology).filter(({ ends, leader }) =>
    ends.some(({ node, relay }) => node === leader && relay !== undefined),
  ).length;
}
