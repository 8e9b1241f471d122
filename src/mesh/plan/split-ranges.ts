/**
 * Routes a range around the addresses inside it that must stay outside the mesh. The parts are ordinary
 * routes, so those addresses keep following the host's own routes, whatever they are.
 */
import { indexPrefixes, type Prefix, subtractPrefixes } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import { type Route, unreachableRoute } from "../host-state.ts";
import { MAIN_TABLE } from "../names.ts";
import { describeHole, type Hole, type Underlay } from "./underlay.ts";

/** One address costs a route per bit of difference in length: 16 in an IPv4 /16, and 80 in an IPv6 /48. */
const MAX_PARTS_PER_RANGE = 512;
const MAX_PARTS = 4_096;

const MAX_NAMED_NETWORKS = 5;

export interface Range<Each = Hole> {
  readonly prefix: Prefix;
  readonly holes: readonly Each[];
}

/**
 * Returns the parts of each range that stays within the limits.
 * @param ranges in order of precedence for the limited number of parts
 * @param others all prefixes that have routes of their own, including the host's networks. The whole range would
 *   not override a more specific one, so no part does.
 */
export function splitRanges<Split extends Range<Pick<Hole, "prefix">>>(
  ranges: readonly Split[],
  others: readonly Prefix[],
): Map<Split, Prefix[]> {
  const index = indexPrefixes(others);
  const split = new Map<Split, Prefix[]>();
  let total = 0;
  for (const range of ranges) {
    const { prefix, holes } = range;
    if (holes.length > MAX_PARTS_PER_RANGE) continue;
    const parts = without(prefix, holes).filter(
      (part) => (index.covering(part)[0]?.[0].length ?? 0) <= prefix.length,
    );
    if (parts.length === 0 || parts.length > Math.min(MAX_PARTS_PER_RANGE, MAX_PARTS - total)) continue;
    total += parts.length;
    split.set(range, parts);
  }
  return split;
}

/**
 * For example `172.16.0.0/16 is routed except for the endpoint of Node b1 (172.16.5.9)`.
 * @param networks the host's own networks inside the range
 */
export function describeSplit({ prefix, holes }: Range, networks: readonly Prefix[] = []): string {
  const [first] = holes;
  const more = holes.length > 1 ? ` and ${holes.length - 1} more` : "";
  const named = networks.slice(0, MAX_NAMED_NETWORKS).map(({ text }) => text);
  const kept = named.length > 0 ? `; this host also keeps its own route to ${named.join(", ")}` : "";
  return `${prefix.text} is routed except for ${first && describeHole(first)}${more}${kept}`;
}

/**
 * Splits the `unreachable` routes of pod CIDRs, which would otherwise block an incumbent's endpoint.
 * @param fallbacks parts that get such a route too
 */
export function splitUnreachable(
  routes: readonly Route[],
  { nodes }: MeshFacts,
  underlay: Underlay,
  fallbacks: readonly Prefix[],
): readonly Route[] {
  const holesByText = new Map<string, readonly Hole[]>();
  for (const node of nodes) {
    // The parts of this node's pod CIDR would be longer than the route of its bridge, and cut off its pods.
    for (const prefix of node.podCIDRs.filter((pods) => !underlay.overlapsLocal(pods))) {
      const holes = underlay.holesInPods(prefix, node);
      if (holes.length > 0 && holes.length <= MAX_PARTS_PER_RANGE) holesByText.set(prefix.text, holes);
    }
  }
  if (holesByText.size === 0 && fallbacks.length === 0) return routes;
  const parts = routes.flatMap((route) => {
    const holes = holesByText.get(route.destination.text) ?? [];
    return without(route.destination, holes).map((destination) => ({ ...route, destination }));
  });
  for (const destination of fallbacks) parts.push(unreachableRoute(destination, MAIN_TABLE));
  return [...new Map(parts.map((route) => [route.destination.text, route])).values()];
}

function without(range: Prefix, holes: readonly Pick<Hole, "prefix">[]): Prefix[] {
  return subtractPrefixes(
    range,
    holes.map(({ prefix }) => prefix),
  );
}
