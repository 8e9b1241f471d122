/** Splits a stream of YAML or JSON into objects as kubectl does, and expands lists. */

import { isMapping } from "../../kube/index.ts";
import { describeFalseSpace, parseYaml, YamlError } from "../../kube/yaml/index.ts";
import { InputError } from "../../runtime/index.ts";

export type Mapping = Readonly<Record<string, unknown>>;

export interface Document {
  /** For messages, such as `mesh.yaml document 1 item 7`. */
  readonly origin: string;
  readonly value: Mapping;
}

/** Receives what kubectl accepts, but is probably a mistake. */
export type Warn = (message: string) => void;

/** Leaves room for 5,000 nodes, as many Peers, and the other objects in a dump. */
const MAX_DOCUMENTS = 50_000;

/** Skips empty documents. @throws InputError */
export function readDocuments(source: string, text: string, warn: Warn = () => {}): Document[] {
  const documents = parse(source, text, warn).flatMap((value, index) => {
    const origin = `${source} document ${index + 1}`;
    return expandList(origin, mapping(origin, value));
  });
  if (documents.length > MAX_DOCUMENTS) {
    throw new InputError(`cannot read ${source}: more than ${MAX_DOCUMENTS} objects (${documents.length})`);
  }
  return documents;
}

/** Each document is parsed on its own, so an anchor or an unclosed quote does not reach into the next. */
function parse(source: string, text: string, warn: Warn): unknown[] {
  const warnAt = (line: number, reason: string) => warn(`${source}, line ${line}: ${reason}`);
  let line = 1;
  try {
    return text.split(/^\ufeff?---(?=[\s#]|$)/m).flatMap((part) => {
      const { values, end } = leadingJson(part);
      const firstLine = line + countLines(part, end);
      line += countLines(part, part.length);
      // `%YAML 1.1` belongs to the next document and changes nothing. Joined files keep their byte order marks.
      const rest = part
        .slice(end)
        .replace(/^%YAML .*/m, "")
        .replace(/^(.*\r?\n)?\ufeff/, "$1");
      return [...values, parseYaml(rest, { firstLine, warn: warnAt })].filter((value) => value !== null);
    });
  } catch (cause) {
    if (!(cause instanceof YamlError)) throw cause;
    throw new InputError(`cannot read ${source}, line ${cause.line}: not YAML or JSON: ${cause.reason}`);
  }
}

function countLines(text: string, end: number): number {
  let count = 0;
  for (let at = text.indexOf("\n"); at >= 0 && at < end; at = text.indexOf("\n", at + 1)) count++;
  return count;
}

/** The JSON objects that follow each other at the start, as `jq` prints them, and the offset of the rest. */
function leadingJson(text: string): { values: unknown[]; end: number } {
  const values: unknown[] = [];
  const opening = /\s*(?:null\s+)*\{/y;
  for (let end = 0; ; ) {
    opening.lastIndex = end;
    if (!opening.test(text)) return { values, end };
    const start = opening.lastIndex - 1;
    const close = endOfObject(text, start);
    try {
      values.push(JSON.parse(text.slice(start, close)));
    } catch {
      // It may be YAML's flow style. If not, that parser gives the line, and unlike this one quotes nothing.
      return { values, end };
    }
    end = close;
  }
}

function endOfObject(text: string, start: number): number {
  let [depth, inString] = [0, false];
  for (let at = start; at < text.length; at++) {
    const character = text[at];
    if (character === '"') inString = !inString;
    else if (inString) at += character === "\\" ? 1 : 0;
    else if (character === "{") depth++;
    else if (character === "}" && --depth === 0) return at + 1;
  }
  return text.length;
}

function expandList(origin: string, list: Mapping): Document[] {
  if (!isList(list)) return [{ origin, value: list }];
  const items = list.items ?? [];
  if (!Array.isArray(items))
    throw new InputError(`cannot read ${origin}: items of a List must be a list (${typeof items})`);
  // In a typed list from the API server, items have no kind or apiVersion.
  const kind = list.kind.replace(/List$/, "");
  const inherited = kind === "" ? {} : { kind, apiVersion: list.apiVersion };
  return items.map((item, index) => {
    const itemOrigin = `${origin} item ${index + 1}`;
    const object = mapping(itemOrigin, item);
    if (isList(object)) throw new InputError(`cannot read ${itemOrigin}: nested lists are not supported`);
    return { origin: itemOrigin, value: { ...inherited, ...object } };
  });
}

/** kubectl goes by `items`, whatever the kind is. */
function isList(value: Mapping): value is Mapping & { readonly kind: string } {
  return typeof value.kind === "string" && "items" in value;
}

function mapping(origin: string, value: unknown): Mapping {
  if (isMapping(value)) return value;
  let found: string = value === null ? "null" : typeof value;
  if (Array.isArray(value))
    found = "a list; put its objects in the items of a List, or separate them with ---";
  if (typeof value === "string") found += textHint(value);
  throw new InputError(`cannot read ${origin}: expected an object, not ${found}`);
}

function textHint(text: string): string {
  if (/^NAME(SPACE)? /.test(text)) return "; run kubectl get with -o yaml";
  const falseSpace = describeFalseSpace(text);
  return falseSpace === undefined ? "" : `; replace ${falseSpace} with a space`;
}
