/** Which paths a scenario wants to be ok, and which not. Pure. */
import { type Ends, type Expect, pathMatcher } from "../scenario/file/index.ts";

export interface ExpectedPaths {
  /** All patterns that say so. */
  readonly patterns: readonly string[];
  /** What is wanted of a path: true, that it is ok; false, that it is not; undefined, nothing. */
  readonly of: (path: Ends) => boolean | undefined;
}

/** What is expected before the faults, or after them. A path that is both reachable and unreachable is to be the latter. */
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
