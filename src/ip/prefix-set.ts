/**
 * Set operations on prefixes. An nftables interval set needs the merged form: sorted and without overlaps.
 */
import {
  comparePrefixes,
  containsPrefix,
  lastAddress,
  makePrefix,
  overlaps,
  type Prefix,
  shareNetwork,
} from "./prefix.ts";

/** The shortest sorted list of prefixes that covers exactly the same addresses. */
export function mergePrefixes(prefixes: Iterable<Prefix>): Prefix[] {
  const merged: Prefix[] = [];
  for (const prefix of [...prefixes].sort(comparePrefixes)) {
    const last = merged.at(-1);
    if (last !== undefined && containsPrefix(last, prefix)) continue;
    merged.push(prefix);
    joinSiblings(merged);
  }
  return merged;
}

/** Removes duplicates; keeps overlaps and the order of first appearance. */
export function uniquePrefixes(prefixes: Iterable<Prefix>): Prefix[] {
  const seen = new Set<string>();
  return trimmed([...prefixes].filter(({ text }) => seen.size < seen.add(text).size));
}

/**
 * A copy without spare capacity, for an array that is kept for each of thousands of objects. V8 gives the result of
 * `filter` or `flatMap` room for 17 items.
 */
export function trimmed<Item>(items: readonly Item[]): Item[] {
  return items.slice();
}

/** The canonical texts of prefixes or addresses, for exact lookups. */
export function textsOf(values: readonly { readonly text: string }[]): Set<string> {
  return new Set(values.map(({ text }) => text));
}

/** Joins the last two prefixes while they are the two halves of one network. */
function joinSiblings(sorted: Prefix[]): void {
  for (;;) {
    const right = sorted.at(-1);
    const left = sorted.at(-2);
    if (left === undefined || left.length !== right?.length || left.length === 0) return;
    if (!shareNetwork(left.base, right.base, left.length - 1)) return;
    sorted.splice(-2, 2, makePrefix(left.base, left.length - 1));
  }
}

/** Returns the shortest sorted list of prefixes that covers `prefix` except for the holes. */
export function subtractPrefixes(prefix: Prefix, holes: readonly Prefix[]): Prefix[] {
  const overlapping = holes.filter((hole) => overlaps(prefix, hole));
  if (overlapping.length === 0) return [prefix];
  if (overlapping.some((hole) => containsPrefix(hole, prefix))) return [];
  return halvesOf(prefix).flatMap((half) => subtractPrefixes(half, overlapping));
}

/** @throws RangeError for a host prefix */
export function halvesOf(prefix: Prefix): Prefix[] {
  const lower = makePrefix(prefix.base, prefix.length + 1);
  const upper = makePrefix(lastAddress(prefix), prefix.length + 1);
  return [lower, upper];
}
