/** Finds the announced endpoints that traffic really reaches outside the mesh, even while their node is stale. */
import { hostPrefix, type Prefix } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import { directEndpoints, type NodeFacts } from "../facts/node.ts";
import { announcesInternalIP } from "../topology/endpoints.ts";
import { segmentName } from "../topology/segments.ts";
import type { Topology } from "../topology/topology.ts";

/**
 * A follower without a public address announces its internal IP as its endpoint, but is reached through its
 * leader. That address is left out.
 */
export function underlayEndpoints({ nodes }: MeshFacts, topology: Topology): Prefix[] {
  const leaders = new Set(topology.segments.map(({ leader }) => leader.name));
  const isPrivate = ({ endpoints: [announced], internalIPs }: NodeFacts) =>
    announcesInternalIP({ announced, internalIPs });
  // A segment that is down has no leader, so the best evidence of who led it decides.
  const rank = (node: NodeFacts) => {
    if (leaders.has(node.name)) return 3;
    if (node.tunnelAddress !== undefined) return 2;
    return node.leader || (node.endpoints.length > 0 && !isPrivate(node)) ? 1 : 0;
  };
  const best = new Map<string, number>();
  const segmentOf = (node: NodeFacts) => segmentName(node, topology.granularity);
  for (const node of nodes) best.set(segmentOf(node), Math.max(rank(node), best.get(segmentOf(node)) ?? 0));
  return nodes
    .filter((node) => !isPrivate(node) || rank(node) === best.get(segmentOf(node)))
    .flatMap(directEndpoints)
    .map(hostPrefix);
}
