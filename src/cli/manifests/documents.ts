/** Splits YAML or JSON into objects, and expands `kind: List`. */
import { loadAll, YAMLException } from "js-yaml";
import { InputError } from "../framework/errors.ts";

export interface Document {
  /** For messages, such as `mesh.yaml document 1 item 7`. */
  readonly origin: string;
  readonly value: Readonly<Record<string, unknown>>;
}

/** Leaves room for 5,000 nodes, as many Peers, and the other objects in a dump. */
const MAX_DOCUMENTS = 50_000;

/** Skips empty documents. @throws InputError */
export function readDocuments(source: string, text: string): Document[] {
  const documents = parse(source, text).flatMap((value, index) => {
    const origin = `${source} document ${index + 1}`;
    return value === null || value === undefined ? [] : expandList(origin, mapping(origin, value));
  });
  if (documents.length > MAX_DOCUMENTS) {
    throw new InputError(`cannot read ${source}: more than ${MAX_DOCUMENTS} objects (${documents.length})`);
  }
  return documents;
}

function parse(source: string, text: string): unknown[] {
  if (!/^\s*[[{]/.test(text)) return parseYaml(source, text);
  // JSON is also YAML, but JSON.parse is five times faster. Several JSON documents need the YAML parser.
  try {
    return [JSON.parse(text)];
  } catch {
    return parseYaml(source, text);
  }
}

function parseYaml(source: string, text: string): unknown[] {
  try {
    return loadAll(text);
  } catch (cause) {
    if (!(cause instanceof YAMLException)) throw cause;
    // The exception's own message quotes the surrounding lines, which may hold a preshared key.
    const line = cause.mark === undefined ? "" : `, line ${cause.mark.line + 1}`;
    throw new InputError(`cannot read ${source}${line}: not YAML or JSON: ${withoutQuotes(cause.reason)}`);
  }
}

/** Reasons quote aliases, anchors and tags, and a key with a stray `*` before it is read as an alias. */
function withoutQuotes(reason: string): string {
  return reason.replaceAll(/"[^"]*"|<[^>]*>/g, "(not shown)");
}

function expandList(origin: string, value: Readonly<Record<string, unknown>>): Document[] {
  if (!isList(value)) return [{ origin, value }];
  if (!Array.isArray(value.items)) {
    throw new InputError(
      `cannot read ${origin}: items of a ${value.kind} must be a list (${typeof value.items})`,
    );
  }
  return value.items.map((item, index) => {
    const itemOrigin = `${origin} item ${index + 1}`;
    const object = mapping(itemOrigin, item);
    if (isList(object)) throw new InputError(`cannot read ${itemOrigin}: nested lists are not supported`);
    // In a typed list from the API server, items have no kind or apiVersion.
    const kind = object.kind ?? itemKind(value.kind);
    return {
      origin: itemOrigin,
      value: { ...object, kind, apiVersion: object.apiVersion ?? itemVersion(value) },
    };
  });
}

function isList(value: Readonly<Record<string, unknown>>): boolean {
  return typeof value.kind === "string" && value.kind.endsWith("List") && "items" in value;
}

function itemKind(listKind: unknown): string | undefined {
  return typeof listKind === "string" && listKind !== "List" ? listKind.slice(0, -"List".length) : undefined;
}

function itemVersion(list: Readonly<Record<string, unknown>>): unknown {
  return list.kind === "List" ? undefined : list.apiVersion;
}

function mapping(origin: string, value: unknown): Readonly<Record<string, unknown>> {
  if (isMapping(value)) return value;
  throw new InputError(
    `cannot read ${origin}: expected an object, not ${Array.isArray(value) ? "a list" : typeof value}`,
  );
}

export function isMapping(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
