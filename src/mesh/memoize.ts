/**
 * Caches a pure function by the identity of its argument, which must be immutable. An entry is collected with
 * its key. This lets successive plans share the work for objects that did not change.
 */
export function memoizeByIdentity<Key extends object, Value extends object>(
  compute: (key: Key) => Value,
): (key: Key) => Value {
  const cache = new WeakMap<Key, Value>();
  return (key) => {
    const cached = cache.get(key);
    if (cached !== undefined) return cached;
    const value = compute(key);
    cache.set(key, value);
    return value;
  };
}
