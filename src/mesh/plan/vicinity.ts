/** Classifies all nodes, ready or not, by whether this host reaches them without WireGuard. */
import { hostPrefix, isLocal, type Prefix } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import { directEndpoints, type NodeFacts } from "../facts/node.ts";
import type { Route } from "../host-state.ts";
import type { MeshOptions } from "../options.ts";
import { isAddOn } from "../overlay/index.ts";
import { type Claim, isSegment } from "../topology/claims.ts";
import { neighbourhood } from "../topology/segments.ts";
import type { Topology } from "../topology/topology.ts";

export interface Vicinity {
  readonly own?: NodeFacts | undefined;
  /** Whether the node is in this host's neighbourhood, which includes this host. */
  isNear(node: NodeFacts): boolean;
  /**
   * Whether traffic to the node must use WireGuard. Unlike `!isNear`, this is false for a node of this location
   * that has no agent yet, which the CNI already reaches in add-on mode.
   */
  isRemote(node: NodeFacts): boolean;
  /** The usable internal IPs of the nodes in this host's neighbourhood. */
  readonly nearIPs: readonly Prefix[];
  /** The addresses at which nodes are reached outside the mesh, keyed by address text. */
  readonly endpointAddresses: ReadonlyMap<string, Prefix>;
}

export function vicinityOf({ nodes }: MeshFacts, topology: Topology): Vicinity {
  const own = nodes.find(({ name }) => name === topology.hostname);
  const ownNeighbourhood = own && neighbourhood(own, topology);
  const isNear = (node: NodeFacts) => neighbourhood(node, topology) === ownNeighbourhood;
  const hasNeighbours = ownNeighbourhood === `location:${own?.location}`;
  const isJoining = (node: NodeFacts) =>
    hasNeighbours && node.publicKey === undefined && node.location === own?.location;
  const isRemote = (node: NodeFacts) => !isNear(node) && !isJoining(node);
  const endpointAddresses = new Map<string, Prefix>();
  for (const address of nodes.flatMap(directEndpoints))
    endpointAddresses.set(address.text, hostPrefix(address));
  return { own, isNear, isRemote, nearIPs: internalPrefixes(nodes.filter(isNear)), endpointAddresses };
}

/** Whether another CNI routes the pods of another node in this location. */
export function isLeftToCni(
  node: NodeFacts,
  { own, isNear, isRemote }: Vicinity,
  options: MeshOptions,
): boolean {
  if (node === own || options.local) return false;
  return isAddOn(options) ? !isRemote(node) : isNear(node) || node.location === own?.location;
}

/**
 * The names of the segments to which this host has a route. A live segment has none if its key is a duplicate, or
 * if this host is excluded from the mesh. Its addresses must then fail closed like those of a stale one.
 */
export function routedSegments(claims: readonly Claim[], routes: readonly Route[]): ReadonlySet<string> {
  const routed = new Set(routes.map(({ destination }) => destination.text));
  const names = new Set<string>();
  for (const { holder, prefix } of claims)
    if (isSegment(holder) && routed.has(prefix.text)) names.add(holder.name);
  return names;
}

/** The internal IPs of the nodes, except loopback and link-local ones. */
export function internalPrefixes(nodes: readonly NodeFacts[]): Prefix[] {
  return nodes.flatMap(({ hosts }) => hosts).filter(({ base }) => !isLocal(base));
}
