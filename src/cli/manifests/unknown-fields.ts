/** Finds the fields of an object that its schema lacks, and guesses what was meant. */

import { isMapping } from "../../kube/index.ts";
import { describeFalseSpace } from "../../kube/yaml/index.ts";
import { fold, nearestWord } from "../../mesh/facts/near-misses/index.ts";
import { quoted } from "../../mesh/index.ts";

export type UnknownFieldRules = {
  /**
   * For a field that resembles no known one. The default is a warning, because another version of the CRD may
   * have it. A near miss is always an error, as it is for `kubectl apply`.
   */
  readonly unknownFields?: "ignore" | "reject";
  /** Valid fields that are not read. */
  readonly otherFields?: readonly string[];
};

export interface JsonSchema extends UnknownFieldRules {
  readonly type?: string;
  readonly default?: unknown;
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly patternProperties?: unknown;
}

export interface UnknownField {
  readonly message: string;
  readonly isError: boolean;
}

export function findUnknownFields(
  root: JsonSchema,
  value: unknown,
  schema = root,
  path = "",
): UnknownField[] {
  const { items, properties, otherFields = [], unknownFields } = schema;
  if (items && Array.isArray(value))
    return value.flatMap((item, index) => findUnknownFields(root, item, items, `${path}[${index}]`));
  if (properties === undefined || !isMapping(value)) return [];
  return Object.entries(value).flatMap(([key, child]) => {
    if (Object.hasOwn(properties, key))
      return findUnknownFields(root, child, properties[key], join(path, key));
    if (otherFields.includes(key)) return [];
    const hint = cachedHint(root, schema, key, path);
    if (hint === "" && unknownFields === "ignore") return [];
    const message = `${path || "the object"} has no field ${shownKey(key)}${hint}`;
    return [{ message, isError: hint !== "" || unknownFields === "reject" }];
  });
}

/** A key with a colon, an equals sign or a long run of letters may hold a secret that lost its field name. */
export function shownKey(key: string): string {
  return /[:=]|[\w+]{32}/.test(key) ? "(not shown)" : quoted(key);
}

/** Every Node of a dump has the same unread fields. */
const hints = new WeakMap<JsonSchema, Map<string, string>>();

function cachedHint(root: JsonSchema, schema: JsonSchema, key: string, path: string): string {
  const known = hints.get(schema) ?? new Map<string, string>();
  const hint = known.get(key) ?? hintFor(root, schema, key, path);
  hints.set(schema, known.set(key, hint));
  return hint;
}

function hintFor(root: JsonSchema, schema: JsonSchema, key: string, path: string): string {
  const falseSpace = describeFalseSpace(key);
  if (falseSpace !== undefined) return ` (replace ${falseSpace} with a space)`;
  if (key.includes(":")) return " (put a space after the colon)";
  const siblings = [...Object.keys(schema.properties ?? {}), ...(schema.otherFields ?? [])];
  const folded = fold(key);
  const sameWord = (name: string) => fold(name) === folded;
  // A status is written by programs, and has fields such as `name` and `leaders` on several levels.
  const elsewhere = path.startsWith("status") ? [] : fieldPaths(root, "").filter(([name]) => sameWord(name));
  const meant =
    siblings.find(sameWord) ??
    elsewhere[0]?.[1] ??
    nearestWord(key, siblings) ??
    siblings.find((name) => folded.length >= 5 && fold(name).includes(folded));
  if (meant !== undefined) return ` (did you mean ${meant}?)`;
  return key.includes("/") ? " (indent it below metadata.annotations or metadata.labels)" : "";
}

/** The name and path of each field outside the status, outermost first. */
function fieldPaths({ items, properties = {} }: JsonSchema, path: string): (readonly [string, string])[] {
  if (items !== undefined) return fieldPaths(items, `${path}[]`);
  const fields = Object.entries(properties).filter(([name]) => name !== "status");
  return [
    ...fields.map(([name]) => [name, path === "" ? `the top-level ${name}` : join(path, name)] as const),
    ...fields.flatMap(([name, field]) => fieldPaths(field, join(path, name))),
  ];
}

function join(path: string, key: string): string {
  return path === "" ? key : `${path}.${key}`;
}
