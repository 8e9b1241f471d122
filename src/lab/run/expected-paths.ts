import { type Ends, type Expect, pathMatcher } from "../scenario/file/index.ts";

export interface ExpectedPaths {
  /** All reachable and unreachable patterns. */
  readonly patterns: readonly string[];
  /** True if the path must work, false if it must not, and undefined if either is accepted. */
  readonly of: (path: Ends) => boolean | undefined;
}

/** The expectations before or after the faults. `unreachable` takes precedence over `reachable`. */
export function expectedPaths(expect: Expect, stage: string): ExpectedPaths {
  const later = stage === "after" ? expect.after : undefined;
  const reachable = later?.reachable ?? expect.reachable ?? ["* -> *"];
  const unreachable = later?.unreachable ?? expect.unreachable ?? [];
  const open = reachable.map(pathMatcher);
  const blocked = unreachable.map(pathMatcher);
  return {
    patterns: [...reachable, ...unreachable],
    of: (path) => {
      if (blocked.some((matches) => matches(path))) return false;
      return open.some((matches) => matches(path)) ? true : undefined;
    },
  };
}
