/** Patterns of paths, as scenario files have them: two names with an arrow, `*` for any characters. Pure. */

export interface Ends {
  readonly from: string;
  readonly to: string;
}

/** Tells whether a path is meant by a pattern, e.g. `laptop -> pod-north-*`. */
export function pathMatcher(pattern: string): (path: Ends) => boolean {
  const [from, to] = pattern.split(" -> ").map((name) => name.split("*"));
  return (path) => from !== undefined && to !== undefined && isLike(path.from, from) && isLike(path.to, to);
}

/** The ordered pairs of ends that patterns mean. */
export function matchingPairs(names: readonly string[], patterns: readonly string[]): Ends[] {
  if (patterns.length === 0) return [];
  const matchers = patterns.map(pathMatcher);
  return names.flatMap((from) =>
    names
      .filter((to) => to !== from && matchers.some((matches) => matches({ from, to })))
      .map((to) => ({ from, to })),
  );
}

/**
 * Whether a name has these parts in their order, with anything between them, the first at its start and the last at its end. Each is looked for
 * where it first fits: a regular expression of many stars would try all the ways to spread them, for hours.
 */
function isLike(name: string, parts: readonly string[]): boolean {
  const [first = "", ...others] = parts;
  const last = others.pop();
  if (last === undefined) return name === first;
  if (!name.startsWith(first)) return false;
  let at = first.length;
  for (const part of others) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.length - last.length >= at && name.endsWith(last);
}
