/** Validates a value against a JSON schema, with messages written for the author of the file. Pure. */
import type { TLocalizedValidationError } from "typebox/error";
import { Errors } from "typebox/schema";
import { Settings } from "typebox/system";
import { type KeyPath, Mistake, valueText } from "./mistake.ts";
import { type JsonSchema, narrow } from "./narrow.ts";
import { didYouMean } from "./nearest.ts";
import { FORM } from "./parts.ts";

/** TypeBox stops after 8 errors by default. */
const MOST_MISTAKES = 100;

/** Returns at most one violation for each key or element, in schema order. */
export function mistakesOf(schema: object, value: unknown): Mistake[] {
  const narrowed = narrow(schema as JsonSchema, value);
  Settings.Set({ maxErrors: MOST_MISTAKES });
  const [, errors] = Errors(narrowed, value);
  // Report a failed `anyOf` once, not once for each alternative.
  const told = errors.filter((error) => !error.schemaPath.includes("/anyOf/"));
  const mistakes = told.flatMap((error) => toMistakes(error, narrowed, value));
  if (errors.length >= MOST_MISTAKES) mistakes.push(new Mistake([], "has more errors than are listed here"));
  const seen = new Set<string>();
  return mistakes.filter(({ path }) => {
    const id = JSON.stringify(path);
    const isNew = !seen.has(id);
    seen.add(id);
    return isNew;
  });
}

function toMistakes(error: TLocalizedValidationError, root: JsonSchema, value: unknown): Mistake[] {
  const path = readPointer(error.instancePath);
  const schema = at(root, readPointer(error.schemaPath.replace(/^#/, ""))) as JsonSchema | undefined;
  const own = numbered(path, value);
  const given = at(value, own);
  switch (error.keyword) {
    // The `additionalProperties` error of the parent object already reports this key.
    case "boolean":
      return [];
    case "additionalProperties":
      return error.params.additionalProperties.map(
        (key) => new Mistake([...own, key], unknownKey(key, Object.keys(schema?.properties ?? {}))),
      );
    case "required":
      return error.params.requiredProperties.map(
        (key) => new Mistake([...own, key], missingKey(schema, key)),
      );
    case "enum":
      return [new Mistake(own, notOneOf(given, error.params.allowedValues))];
    case "const":
      return [new Mistake(own, notOneOf(given, [error.params.allowedValue]))];
    default:
      return [new Mistake(own, `must be ${wanted(error, schema)}, not ${valueText(given)}`)];
  }
}

function unknownKey(key: string, known: readonly string[]): string {
  return `is not a known key${didYouMean(key, known)}; valid keys: ${known.join(", ")}`;
}

function missingKey(schema: JsonSchema | undefined, key: string): string {
  const of = schema?.properties?.[key];
  if (of?.enum !== undefined) return `is missing; it must be one of ${of.enum.join(", ")}`;
  return `is missing${typeof of?.description === "string" ? ` (${of.description.replace(/\.$/, "")})` : ""}`;
}

function notOneOf(given: unknown, allowed: readonly unknown[]): string {
  const guess = typeof given === "string" ? didYouMean(given, allowed.map(String)) : "";
  const words = allowed.length === 1 ? `must be ${allowed[0]}` : `must be one of ${allowed.join(", ")}`;
  return `${words}, not ${valueText(given)}${guess}`;
}

function wanted(error: TLocalizedValidationError, schema: JsonSchema | undefined): string {
  const form = schema?.[FORM];
  if (typeof form === "string") return form;
  switch (error.keyword) {
    case "anyOf":
      return [...new Set((schema?.anyOf ?? []).map(formOf))].join(", or ");
    case "type":
      return TYPE_WORDS[String(schema?.type)] ?? String(schema?.type);
    case "minimum":
      return `at least ${error.params.limit}`;
    case "maximum":
      return `at most ${error.params.limit}`;
    case "minItems":
      return `a list of length ${error.params.limit} or more`;
    case "maxItems":
      return `a list of length ${error.params.limit} or less`;
    case "uniqueItems":
      return "a list without duplicates";
    case "pattern":
      return `a string that matches ${schema?.pattern}`;
    default:
      return error.message.replace(/^must (be )?/, "");
  }
}

function formOf(schema: JsonSchema): string {
  if (typeof schema[FORM] === "string") return schema[FORM];
  if (schema.const !== undefined) return String(schema.const);
  return TYPE_WORDS[String(schema.type)] ?? String(schema.type);
}

const TYPE_WORDS: Readonly<Record<string, string>> = {
  object: "a mapping",
  array: "a list",
  string: "a string (quote it if it looks like a number)",
  integer: "an integer",
  number: "a number",
  boolean: "true or false",
  null: "null",
};

/** Parses a JSON pointer (RFC 6901). */
function readPointer(pointer: string): string[] {
  return pointer
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** Converts the parts of a path that index a list to numbers. */
function numbered(path: readonly string[], value: unknown): KeyPath {
  return path.map((part, index) => (Array.isArray(at(value, path.slice(0, index))) ? Number(part) : part));
}

function at(value: unknown, path: KeyPath): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null
        ? (part as Readonly<Record<string, unknown>>)[key]
        : undefined,
    value,
  );
}
