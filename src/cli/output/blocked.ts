/** What `kg blocked` and `kgctl blocked` share. */
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import { MAX_RELEASE_REQUESTS } from "../../mesh/index.ts";
import { UsageError } from "../framework/errors.ts";
import { booleanFlag } from "../framework/flag-types.ts";

export const ALL_FLAG = booleanFlag({ name: "all", default: false, help: "Release every range" });

/** @throws UsageError */
export function rangesToRelease(texts: readonly string[], all: boolean): Prefix[] {
  if (all === texts.length > 0)
    throw new UsageError("name the ranges to release, or pass --all, but not both");
  if (texts.length > MAX_RELEASE_REQUESTS)
    throw new UsageError(`cannot release more than ${MAX_RELEASE_REQUESTS} ranges at once; name a wider one`);
  return (all ? ["0.0.0.0/0", "::/0"] : texts).map((text) => {
    const range = parsePrefix(text);
    if (range === undefined) throw new UsageError(`expected a CIDR such as 10.244.7.0/24 (${text})`);
    return range;
  });
}
