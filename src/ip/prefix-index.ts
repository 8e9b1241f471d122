/** Finds the prefixes that contain, or lie inside, a given prefix. Used for conflicts and longest match. */
import { comparePrefixes, containsPrefix, type Prefix } from "./prefix.ts";

export type PrefixEntry<Value> = readonly [prefix: Prefix, value: Value];

/**
 * An immutable multimap from prefixes to values. Results keep entries with equal prefixes in insertion order.
 *
 * The first lookup builds the index in O(n log n), so an index that is never used costs almost nothing. Later
 * lookups take O(log n) plus the size of the result.
 */
export interface PrefixIndex<Value> {
  /** Entries that contain `prefix`, longest match first. */
  covering(prefix: Prefix): PrefixEntry<Value>[];
  /** Entries that lie inside `prefix` or equal it, sorted by `comparePrefixes`. */
  within(prefix: Prefix): PrefixEntry<Value>[];
}

/** Copies `entries`. */
export function createPrefixIndex<Value>(entries: Iterable<PrefixEntry<Value>>): PrefixIndex<Value> {
  return new SortedPrefixIndex(entries);
}

/** Indexes prefixes, to look up which of them contain another or lie inside it. */
export function indexPrefixes(prefixes: readonly Prefix[]): PrefixIndex<true> {
  return createPrefixIndex(prefixes.map((prefix) => [prefix, true]));
}

/** An index of the values by their `prefix` field. */
export function indexByPrefix<Value extends { readonly prefix: Prefix }>(
  values: readonly Value[],
): PrefixIndex<Value> {
  return createPrefixIndex(values.map((value) => [value.prefix, value]));
}

/** Returns a function that tells whether one of the prefixes contains its argument. */
export function coveredBy(prefixes: readonly Prefix[]): (prefix: Prefix) => boolean {
  const index = indexPrefixes(prefixes);
  return (prefix) => index.covering(prefix).length > 0;
}

/** One distinct prefix. Prefixes are either nested or disjoint, so they form a forest. */
interface TreeNode<Value> {
  readonly prefix: Prefix;
  readonly entries: PrefixEntry<Value>[];
  readonly parent: TreeNode<Value> | undefined;
}

class SortedPrefixIndex<Value> implements PrefixIndex<Value> {
  readonly #entries: PrefixEntry<Value>[];
  #built: readonly TreeNode<Value>[] | undefined;

  constructor(entries: Iterable<PrefixEntry<Value>>) {
    this.#entries = [...entries];
  }

  covering(prefix: Prefix): PrefixEntry<Value>[] {
    const found: PrefixEntry<Value>[] = [];
    // Every prefix that contains `prefix` is the last node at or before it, or an ancestor of that node.
    let node = this.#nodes[this.#countBefore(prefix, true) - 1];
    for (; node !== undefined; node = node.parent) {
      if (containsPrefix(node.prefix, prefix)) found.push(...node.entries);
    }
    return found;
  }

  within(prefix: Prefix): PrefixEntry<Value>[] {
    const found: PrefixEntry<Value>[] = [];
    for (let i = this.#countBefore(prefix, false); i < this.#nodes.length; i++) {
      const node = this.#nodes[i];
      if (node === undefined || !containsPrefix(prefix, node.prefix)) break;
      found.push(...node.entries);
    }
    return found;
  }

  /** Sorted by `comparePrefixes`, so each node directly precedes its descendants. */
  get #nodes(): readonly TreeNode<Value>[] {
    this.#built ??= buildForest(this.#entries);
    return this.#built;
  }

  /** Counts the nodes that sort before `prefix`. */
  #countBefore(prefix: Prefix, inclusive: boolean): number {
    let low = 0;
    let high = this.#nodes.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const node = this.#nodes[middle];
      const order = node === undefined ? 1 : comparePrefixes(node.prefix, prefix);
      if (order < 0 || (inclusive && order === 0)) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function buildForest<Value>(entries: PrefixEntry<Value>[]): TreeNode<Value>[] {
  const nodes: TreeNode<Value>[] = [];
  for (const entry of entries.sort((a, b) => comparePrefixes(a[0], b[0]))) {
    const [prefix] = entry;
    let parent = nodes.at(-1);
    if (parent?.prefix.text === prefix.text) {
      parent.entries.push(entry);
      continue;
    }
    while (parent !== undefined && !containsPrefix(parent.prefix, prefix)) parent = parent.parent;
    nodes.push({ prefix, entries: [entry], parent });
  }
  return nodes;
}
