/** Finds the Peers whose routes a host cannot install. */

import { indexByPrefix, type Prefix } from "../../ip/index.ts";
import { type Problem, peerProblem } from "../problems.ts";
import { finish } from "../steps.ts";
import type { Topology } from "../topology/topology.ts";
import { nodeClaims, resolveOwners } from "./ownership.ts";

/**
 * This resolves all prefixes again, so call it only if a route is missing.
 * @returns a function that turns a missing route of the main table, or a part of a split one, into a problem of
 * its Peer. It returns undefined for any other route.
 */
export function peerRouteProblems(topology: Topology) {
  const { claims } = finish(resolveOwners(topology, nodeClaims(topology), { routeInternalIP: true }));
  const owners = indexByPrefix(claims);
  return (destination: Prefix, message: string): Problem | undefined => {
    const owner = owners.covering(destination)[0]?.[1].owner;
    return owner?.kind === "Peer" ? peerProblem(owner.name, "route-refused", message) : undefined;
  };
}
