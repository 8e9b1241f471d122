/**
 * Routes a range around the addresses inside it that must stay outside the mesh. The parts are ordinary
 * routes, so those addresses keep following the host's own routes, whatever they are.
 */
import { createPrefixIndex, hostPrefix, type Prefix, subtractPrefixes } from "../../ip/index.ts";
import type { MeshFacts } from "../facts/mesh.ts";
import type { Route } from "../host-state.ts";
import { MAIN_TABLE, UNREACHABLE_METRIC } from "../names.ts";
import type { ProtectedAddress, Underlay } from "./underlay.ts";

/** One address costs a route per bit of difference in length: 16 in an IPv4 /16, and 80 in an IPv6 /48. */
const MAX_PARTS_PER_RANGE = 512;
const MAX_PARTS = 4_096;

export interface Range {
  readonly prefix: Prefix;
  readonly holes: readonly ProtectedAddress[];
}

/**
 * Returns the parts of each range that stays within the limits.
 * @param ranges in order of precedence for the limited number of parts
 * @param others all prefixes that have routes of their own. A part never overrides a more specific one.
 */
export function splitRanges<Split extends Range>(
  ranges: readonly Split[],
  others: readonly Prefix[],
): Map<Split, Prefix[]> {
  return splitAround(ranges, ({ holes }) => holes.map(({ address }) => hostPrefix(address)), others);
}

/** The same for holes that may be whole networks. */
export function splitAround<Split extends Pick<Range, "prefix">>(
  ranges: readonly Split[],
  holesOf: (range: Split) => readonly Prefix[],
  others: readonly Prefix[],
): Map<Split, Prefix[]> {
  const index = createPrefixIndex(others.map((prefix) => [prefix, true] as const));
  const split = new Map<Split, Prefix[]>();
  let total = 0;
  for (const range of ranges) {
    const { prefix } = range;
    const holes = holesOf(range);
    if (holes.length > MAX_PARTS_PER_RANGE) continue;
    const parts = subtractPrefixes(prefix, holes).filter(
      (part) => (index.covering(part)[0]?.[0].length ?? 0) <= prefix.length,
    );
    if (parts.length === 0 || parts.length > Math.min(MAX_PARTS_PER_RANGE, MAX_PARTS - total)) continue;
    total += parts.length;
    split.set(range, parts);
  }
  return split;
}

/** For example `172.16.0.0/16 is routed except for the endpoint of Node b1 (172.16.5.9)`. */
export function describeSplit({ prefix, holes }: Range): string {
  const [first] = holes;
  const more = holes.length > 1 ? ` and ${holes.length - 1} more` : "";
  return `${prefix.text} is routed except for ${first?.description} (${first?.address.text})${more}`;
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
  const holesByText = new Map<string, readonly ProtectedAddress[]>();
  for (const node of nodes) {
    for (const prefix of node.podCIDRs) {
      const holes = underlay.holesInPods(prefix, node);
      if (holes.length > 0 && holes.length <= MAX_PARTS_PER_RANGE) holesByText.set(prefix.text, holes);
    }
  }
  if (holesByText.size === 0 && fallbacks.length === 0) return routes;
  const parts = routes.flatMap((route) => {
    const holes = holesByText.get(route.destination.text) ?? [];
    return without(route.destination, holes).map((destination) => ({ ...route, destination }));
  });
  for (const destination of fallbacks)
    parts.push({ kind: "unreachable", destination, table: MAIN_TABLE, metric: UNREACHABLE_METRIC });
  return [...new Map(parts.map((route) => [route.destination.text, route])).values()];
}

function without(prefix: Prefix, holes: readonly ProtectedAddress[]): Prefix[] {
  return subtractPrefixes(
    prefix,
    holes.map(({ address }) => hostPrefix(address)),
  );
}
