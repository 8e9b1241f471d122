/**
 * Requests to release blocked ranges. kgctl writes them to a Node annotation, and kg to a file on the host.
 *
 * Both hold a comma-separated list of `RANGE@ID`. An agent carries out each entry once, so a request that stays
 * in place does not release a Node that is deleted later. The ID is optional, and only makes an entry new.
 */
import { containsPrefix, type Prefix, parsePrefix } from "../../ip/index.ts";

/** Every agent caches the annotation of every Node. */
export const MAX_RELEASE_REQUESTS = 16;

export interface ReleaseRequest {
  readonly text: string;
  readonly range: Prefix;
}

/** Reads the last `MAX_RELEASE_REQUESTS` entries. Invalid ones are returned separately. */
export function readReleaseRequests(list = ""): { requests: ReleaseRequest[]; invalid: string[] } {
  const requests: ReleaseRequest[] = [];
  const invalid: string[] = [];
  const entries = list.split(",").flatMap((entry) => entry.trim() || []);
  for (const text of entries.slice(-MAX_RELEASE_REQUESTS)) {
    const range = parsePrefix(text.replace(/@[\w:.-]{1,40}$/, ""));
    if (range === undefined) invalid.push(text);
    else requests.push({ text, range });
  }
  return { requests, invalid };
}

/** Keeps the earlier requests that the new ones do not cover, because the agent may not have seen them yet. */
export function addReleaseRequests(list: string | undefined, ranges: readonly Prefix[], id: string): string {
  const earlier = readReleaseRequests(list)
    .requests.filter(({ range }) => !ranges.some((wider) => containsPrefix(wider, range)))
    .map(({ text }) => text);
  return [...earlier, ...ranges.map(({ text }) => `${text}@${id}`)].slice(-MAX_RELEASE_REQUESTS).join(",");
}
