/** Checks a value by a schema, and says what is wrong so that the writer of the file can mend it. Pure. */
import type { TLocalizedValidationError } from "typebox/error";
import { Errors } from "typebox/schema";
import { Settings } from "typebox/system";
import { type KeyPath, Mistake, valueText } from "./mistake.ts";
import { type JsonSchema, narrow } from "./narrow.ts";
import { didYouMean } from "./nearest.ts";
import { FORM } from "./parts.ts";

/** More mistakes than anybody reads at once; the library's own bound is 8. */
const MOST_MISTAKES = 100;

/** All that is wrong, in the order of the schema; one mistake for each key or element. Of very many the first, and that there are more. */
export function mistakesOf(schema: object, value: unknown): Mistake[] {
  const narrowed = narrow(schema as JsonSchema, value);
  Settings.Set({ maxErrors: MOST_MISTAKES });
  const [, errors] = Errors(narrowed, value);
  // Of alternatives that are still there, the choice itself is told, not each of them.
  const told = errors.filter((error) => !error.schemaPath.includes("/anyOf/"));
  const mistakes = told.flatMap((error) => toMistakes(error, narrowed, value));
  if (errors.length >= MOST_MISTAKES) mistakes.push(new Mistake([], "has more mistakes than are told here"));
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
  const given = at(value, numbered(path, value));
  const own = numbered(path, value);
  switch (error.keyword) {
    // What the schema `false` refuses is told with the object's own error.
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
  return `is not known here${didYouMean(key, known)}; allowed are ${known.join(", ")}`;
}

function missingKey(schema: JsonSchema | undefined, key: string): string {
  const of = schema?.properties?.[key];
  if (of?.enum !== undefined) return `is missing; one of ${of.enum.join(", ")}`;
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
      return `${error.params.limit} or more`;
    case "maximum":
      return `${error.params.limit} or less`;
    case "minItems":
      return `a list of ${error.params.limit} or more`;
    case "maxItems":
      return `a list of ${error.params.limit} or less`;
    case "uniqueItems":
      return "a list without repetitions";
    case "pattern":
      return `a text that matches ${schema?.pattern}`;
    default:
      return error.message.replace(/^must (be )?/, "");
  }
}

/** What an alternative asks for, in a few words. */
function formOf(schema: JsonSchema): string {
  if (typeof schema[FORM] === "string") return schema[FORM];
  if (schema.const !== undefined) return String(schema.const);
  return TYPE_WORDS[String(schema.type)] ?? String(schema.type);
}

const TYPE_WORDS: Readonly<Record<string, string>> = {
  object: "a mapping",
  array: "a list",
  string: "a text (in quotes, if it looks like a number)",
  integer: "a whole number",
  number: "a number",
  boolean: "true or false",
  null: "null",
};

/** RFC 6901. */
function readPointer(pointer: string): string[] {
  return pointer
    .split("/")
    .slice(1)
    .map((part) => part.replaceAll("~1", "/").replaceAll("~0", "~"));
}

/** The same path with numbers where the value has lists. */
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
