/** Reading a request's body: bounded, JSON or YAML. */
import type { IncomingMessage } from "node:http";
import { load } from "js-yaml";
import type { Json } from "../json.ts";
import { ApiError, badRequest } from "../status.ts";
import type { ClientCounter } from "./stats.ts";

/** Reads and decodes the body; undefined when it is empty. Throws 413 beyond `limit` bytes, 415 and 400. */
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

/** The media type without parameters; JSON when the client names none. */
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
  const value = decoded(text, yaml);
  checkShape(value);
  return value;
}

function decoded(text: string, yaml: boolean): Json {
  try {
    return (yaml ? load(text) : JSON.parse(text)) as Json;
  } catch (error) {
    throw badRequest(`cannot decode the body: ${error instanceof Error ? error.message : String(error)}`);
  }
}

/** Far deeper than any schema, and shallow enough for functions that call themselves for each level. */
const DEEPEST = 500;

/**
 * Throws 400 for what is nested too deeply, and for YAML in which an alias stands for a map or list: written out, a few lines of those may
 * be larger than any memory.
 */
function checkShape(value: Json): void {
  const seen = new Set<Json>();
  let level: Json[] = [value];
  for (let depth = 0; level.length > 0; depth += 1) {
    if (depth > DEEPEST)
      throw badRequest(`cannot decode the body: it is nested deeper than ${DEEPEST} levels`);
    level = level.flatMap(childrenOf);
    for (const child of level) {
      if (seen.has(child))
        throw badRequest("cannot decode the body: a YAML alias stands for a map or list; write it out");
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
