/**
 * Path patterns such as `laptop -> pod-north-*`, where `*` matches any characters. A pattern matches both
 * families unless it ends in `over IPv4` or `over IPv6`. Pure.
 */

export interface Ends {
  readonly from: string;
  readonly to: string;
  /** @default "IPv4" */
  readonly family?: string | undefined;
}

export function pathMatcher(pattern: string): (path: Ends) => boolean {
  const [names = "", family] = pattern.split(" over ");
  const [from, to] = names.split(" -> ").map((name) => name.split("*"));
  return (path) =>
    from !== undefined &&
    to !== undefined &&
    (family === undefined || family === (path.family ?? "IPv4")) &&
    matchesGlob(path.from, from) &&
    matchesGlob(path.to, to);
}

export function withoutFamily(pattern: string): string {
  return pattern.replace(/ over IPv[46]$/, "");
}

/** For example `a -> b`, or `a -> b over IPv6`. */
export function pathName({ from, to, family }: Ends): string {
  return `${from} -> ${to}${family === undefined ? "" : ` over ${family}`}`;
}

/** Returns the ordered pairs of distinct names that match at least one pattern. */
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
 * Matches a name against the literal parts of a glob, taking the first occurrence of each. A regular
 * expression with many stars could backtrack for hours.
 */
function matchesGlob(name: string, parts: readonly string[]): boolean {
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
