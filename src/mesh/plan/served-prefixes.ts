/**
 * Keeps the wider ranges of the mesh off the prefixes that this location serves.
 *
 * All hosts agree on the longest match for an address only if each knows every prefix. But a host has no WireGuard
 * peer for its own location's prefixes, and no route for some of them. A wider range would match instead, and send
 * a packet away from the location that all others send it to.
 */
import { comparePrefixes, mergePrefixes } from "../../ip/index.ts";
import type { MeshLink } from "../host-state.ts";
import type { MeshOptions } from "../options.ts";
import { nearSegments, type Topology } from "../topology/topology.ts";
import { type Claim, type Holder, isSegment, type Ownership } from "./ownership.ts";
import { splitRanges } from "./split-ranges.ts";
import type { Hole } from "./underlay.ts";

/**
 * The prefixes of this location that get no route from the mesh. The host may reach them by its default route.
 * @param cniRoutesNeighbours whether another CNI has routes of its own to the neighbours' pods
 */
export function servedPrefixes(
  topology: Topology,
  { heldBy, claimOf }: Ownership,
  { local, routeInternalIP }: MeshOptions,
  cniRoutesNeighbours: boolean,
): Hole[] {
  const near = nearSegments(topology);
  const holes: Hole[] = [];
  for (const { kind, prefix, claimant } of near.flatMap(heldBy)) {
    if (kind === "allowed-location-ip")
      holes.push({ prefix, description: "an allowed-location-ip of this location" });
    else if (kind === "pod CIDR" && !local && !cniRoutesNeighbours && claimant !== topology.ownNode)
      holes.push({ prefix, description: "the pods of a neighbour" });
  }
  for (const node of near.flatMap(({ members }) => members)) {
    for (const prefix of node === topology.ownNode ? [] : node.hosts) {
      // Locations may reuse an address, but a neighbour must not take one from a Peer.
      const claim = claimOf(prefix);
      if (claim === undefined ? !routeInternalIP : claim.kind === "internal IP")
        holes.push({ prefix, description: "a neighbour" });
    }
  }
  return holes;
}

/**
 * Cuts the prefixes that have no peer on this device out of the allowed IPs of other locations. WireGuard then
 * neither sends such a destination back into the mesh, nor accepts a packet that returns to the location of its
 * source. Every other location accepts that source only from here, so no packet can loop between locations.
 *
 * A range that needs too many parts stays whole.
 */
export function withoutServedPrefixes(link: MeshLink, topology: Topology, ownership: Ownership): MeshLink {
  if (ownership.nested.size === 0) return link;
  const near = new Set<Holder>(nearSegments(topology));
  // The other locations send to this host whatever belongs to a leader with the same key.
  const hasNoPeer = ({ holder }: Claim) =>
    near.has(holder) || (isSegment(holder) && holder.leader.publicKey === topology.ownNode?.publicKey);
  const ranges = [...ownership.nested].flatMap(([outer, inside]) => {
    const served = isSegment(outer.holder) && !hasNoPeer(outer) ? inside.filter(hasNoPeer) : [];
    const holes = mergePrefixes(served.map(({ prefix }) => prefix)).map((prefix) => ({ prefix }));
    return holes.length === 0 ? [] : { prefix: outer.prefix, holes };
  });
  if (ranges.length === 0) return link;
  const others = ownership.claims.map(({ prefix }) => prefix);
  const parts = new Map([...splitRanges(ranges, others)].map(([{ prefix }, each]) => [prefix.text, each]));
  const peers = link.device.peers.map((peer) => ({
    ...peer,
    allowedIPs: peer.allowedIPs.flatMap((prefix) => parts.get(prefix.text) ?? prefix).sort(comparePrefixes),
  }));
  return { ...link, device: { ...link.device, peers } };
}
