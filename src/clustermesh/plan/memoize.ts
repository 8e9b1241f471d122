/** Memoization for the planner's caches. A function's arguments are its only cache key. */

/**
 * Remembers the last call of a pure function. Arguments are compared by identity, and array arguments item by
 * item.
 *
 * @param reuse Merges a recomputed result with the previous one. By default an equal result keeps its
 * identity, so that a change that makes no difference at one stage does not invalidate the later stages.
 */
export function memoize<Args extends readonly unknown[], Result>(
  compute: (...args: Args) => Result,
  reuse: (result: Result, previous: Result) => Result = reuseIfEqual,
): (...args: Args) => Result {
  let last: { args: Args; readonly result: Result } | undefined;
  return (...args) => {
    if (last !== undefined && haveSameArgs(args, last.args)) {
      last.args = args;
      return last.result;
    }
    const result = compute(...args);
    last = { args, result: last === undefined ? result : reuse(result, last.result) };
    return last.result;
  };
}

/** Maps a pure function over a list, and calls it only for the items that were not in the previous list. */
export function memoizeEach<Item, Args extends readonly unknown[], Result>(
  compute: (item: Item, ...args: Args) => Result,
): (items: readonly Item[], ...args: Args) => readonly Result[] {
  let last: { readonly items: readonly Item[]; readonly args: Args; readonly results: Result[] } | undefined;
  return (items, ...args) => {
    const cached = last !== undefined && haveSameArgs(args, last.args) ? last : undefined;
    if (cached?.items === items) return cached.results;
    const results = items.map((item, i) => {
      // Removals move an item towards the front and additions are appended, so the search starts at `i`.
      const index = cached?.items.indexOf(item, i) ?? -1;
      return cached?.results[index] ?? reuseIfEqual(compute(item, ...args), cached?.results[i]);
    });
    last = { items, args, results };
    return results;
  };
}

export function haveSameArgs(a: readonly unknown[], b: readonly unknown[]): boolean {
  return haveEqualItems(a, b, (x, y) => {
    return x === y || (Array.isArray(x) && Array.isArray(y) && haveEqualItems(x, y, Object.is));
  });
}

export function reuseIfEqual<Value>(value: Value, previous: Value | undefined): Value {
  return previous !== undefined && isEqual(value, previous) ? previous : value;
}

export function reuseEqualFields<Value extends object>(value: Value, previous: Value): Value {
  const result = { ...value };
  for (const key in result) result[key] = reuseIfEqual(value[key], previous[key]);
  return result;
}

/** For results that are too large to compare, or whose identity must change with their inputs. */
export function neverReuse<Value>(value: Value): Value {
  return value;
}

/** Compares plain objects, arrays, Maps and Sets structurally, and everything else by identity. */
export function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (Array.isArray(a)) return Array.isArray(b) && haveEqualItems(a, b, isEqual);
  if (a instanceof Set) return b instanceof Set && a.size === b.size && [...a].every((item) => b.has(item));
  if (a instanceof Map) {
    if (!(b instanceof Map) || a.size !== b.size) return false;
    return [...a].every(([key, value]) => b.has(key) && isEqual(value, b.get(key)));
  }
  if (!isPlainObject(a) || !isPlainObject(b)) return false;
  const keys = Object.keys(a);
  return keys.length === Object.keys(b).length && keys.every((key) => key in b && isEqual(a[key], b[key]));
}

function haveEqualItems(a: readonly unknown[], b: readonly unknown[], equals: typeof isEqual): boolean {
  return a.length === b.length && a.every((item, i) => equals(item, b[i]));
}

function isPlainObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && Object.getPrototypeOf(value) === Object.prototype;
}
