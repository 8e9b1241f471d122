/** Reads JSON and YAML request bodies, with limits on size and nesting. */
import type { IncomingMessage } from "node:http";
import { load } from "js-yaml";
import { errorMessage } from "../../../../runtime/index.ts";
import type { Json } from "../json.ts";
import { ApiError, badRequest } from "../status.ts";
import type { ClientCounter } from "./stats.ts";

/** Returns undefined for an empty body. Throws 413 above `limit` bytes, 415 or 400. */
export async function readBody(
  request: IncomingMessage,
  limit: number,
  counter: ClientCounter,
): Promise<Json | undefined> {
  const chunks: Buffer[] = [];
  let size = 0;
  for await (const chunk of request) {
    size += chunk.length;
    if (size > limit) throw tooLarge(limit);
    chunks.push(chunk);
  }
  counter.received(size);
  return size === 0 ? undefined : parse(Buffer.concat(chunks).toString("utf8"), mediaType(request));
}

/** The media type without parameters. The default is JSON. */
export function mediaType(request: IncomingMessage): string {
  return (request.headers["content-type"] ?? "application/json").split(";")[0]?.trim().toLowerCase() ?? "";
}

function parse(text: string, type: string): Json {
  const yaml = type.endsWith("yaml");
  if (!yaml && !type.endsWith("json")) {
    const instead =
      "it takes JSON and YAML: kubectl apply -f FILE, or kubectl create ... --dry-run=client -o yaml | kubectl apply -f -";
    const message = `cannot read a body of type ${type}: this is the lab's embedded API server (${instead})`;
    throw new ApiError(415, "UnsupportedMediaType", message);
  }
  const value = decodeText(text, yaml);
  checkNesting(value);
  return value;
}

function decodeText(text: string, yaml: boolean): Json {
  try {
    return (yaml ? load(text) : JSON.parse(text)) as Json;
  } catch (error) {
    throw badRequest(`cannot decode the body: ${errorMessage(error)}`);
  }
}

/** Far deeper than any schema, but shallow enough for recursive functions. */
const MAX_DEPTH = 500;

/**
 * Throws 400 for excessive nesting, and for YAML aliases of maps or lists. A few lines of such aliases can
 * expand to more than the available memory.
 */
function checkNesting(value: Json): void {
  const seen = new Set<Json>();
  let level: Json[] = [value];
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth > MAX_DEPTH)
      throw badRequest(`cannot decode the body: it is nested deeper than ${MAX_DEPTH} levels`);
    level = level.flatMap(childrenOf);
    for (const child of level) {
      if (seen.has(child))
        throw badRequest("cannot decode the body: YAML aliases of maps and lists are not supported");
      seen.add(child);
    }
  }
}

function childrenOf(value: Json): Json[] {
  if (typeof value !== "object" || value === null) return [];
  const children = Array.isArray(value) ? value : Object.values(value);
  return children.filter((child) => typeof child === "object" && child !== null) as Json[];
}

function tooLarge(limit: number): ApiError {
  return new ApiError(413, "RequestEntityTooLarge", `Request entity too large: limit is ${limit}`);
}
