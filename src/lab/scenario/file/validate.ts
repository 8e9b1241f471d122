/** Validates a value against a JSON schema, with messages written for the author of the file. Pure. */
import type { TLocalizedValidationError } from "typebox/error";
import { Errors } from "typebox/schema";
import { Settings } from "typebox/system";
import { didYouMean } from "../../../runtime/index.ts";
import { FORM } from "./schema-types.ts";
import { type KeyPath, Violation, valueText } from "./violation.ts";

/** TypeBox stops after 8 errors by default. */
const MAX_VIOLATIONS = 100;

/** Returns at most one violation for each key or element, in schema order. */
export function validate(schema: object, value: unknown): Violation[] {
  const narrowed = narrow(schema as JsonSchema, value);
  Settings.Set({ maxErrors: MAX_VIOLATIONS });
  const [, errors] = Errors(narrowed, value);
  // Report a failed `anyOf` once, not once for each alternative.
  const reported = errors.filter((error) => !error.schemaPath.includes("/anyOf/"));
  const violations = reported.flatMap((error) => toViolations(error, narrowed, value));
  if (errors.length >= MAX_VIOLATIONS)
    violations.push(new Violation([], "has more errors than are listed here"));
  const seen = new Set<string>();
  return violations.filter(({ path }) => {
    const id = JSON.stringify(path);
    const isNew = !seen.has(id);
    seen.add(id);
    return isNew;
  });
}

function toViolations(error: TLocalizedValidationError, root: JsonSchema, value: unknown): Violation[] {
  const path = readPointer(error.instancePath);
  const schema = valueAt(root, readPointer(error.schemaPath.replace(/^#/, ""))) as JsonSchema | undefined;
  const keyPath = withIndexes(path, value);
  const given = valueAt(value, keyPath);
  switch (error.keyword) {
    // The `additionalProperties` error of the parent object already reports this key.
    case "boolean":
      return [];
    case "additionalProperties":
      return error.params.additionalProperties.map(
        (key) => new Violation([...keyPath, key], unknownKey(key, Object.keys(schema?.properties ?? {}))),
      );
    case "required":
      return error.params.requiredProperties.map(
        (key) => new Violation([...keyPath, key], missingKey(schema, key)),
      );
    case "enum":
      return [new Violation(keyPath, notOneOf(given, error.params.allowedValues))];
    case "const":
      return [new Violation(keyPath, notOneOf(given, [error.params.allowedValue]))];
    default:
      return [new Violation(keyPath, `must be ${describeExpected(error, schema)}, not ${valueText(given)}`)];
  }
}

function unknownKey(key: string, known: readonly string[]): string {
  return `is not a known key${didYouMean(key, known)}; valid keys: ${known.join(", ")}`;
}

function missingKey(schema: JsonSchema | undefined, key: string): string {
  const property = schema?.properties?.[key];
  if (property?.enum !== undefined) return `is missing; it must be one of ${property.enum.join(", ")}`;
  return `is missing${typeof property?.description === "string" ? ` (${property.description.replace(/\.$/, "")})` : ""}`;
}

function notOneOf(given: unknown, allowed: readonly unknown[]): string {
  const guess = typeof given === "string" ? didYouMean(given, allowed.map(String)) : "";
  const expectation = allowed.length === 1 ? `must be ${allowed[0]}` : `must be one of ${allowed.join(", ")}`;
  return `${expectation}, not ${valueText(given)}${guess}`;
}

function describeExpected(error: TLocalizedValidationError, schema: JsonSchema | undefined): string {
  const form = schema?.[FORM];
  if (typeof form === "string") return form;
  switch (error.keyword) {
    case "anyOf":
      return [...new Set((schema?.anyOf ?? []).map(describeSchema))].join(", or ");
    case "type":
      return TYPE_NAMES[String(schema?.type)] ?? String(schema?.type);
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

function describeSchema(schema: JsonSchema): string {
  if (typeof schema[FORM] === "string") return schema[FORM];
  if (schema.const !== undefined) return String(schema.const);
  return TYPE_NAMES[String(schema.type)] ?? String(schema.type);
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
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
function withIndexes(path: readonly string[], value: unknown): KeyPath {
  return path.map((part, index) =>
    Array.isArray(valueAt(value, path.slice(0, index))) ? Number(part) : part,
  );
}

function valueAt(value: unknown, path: KeyPath): unknown {
  return path.reduce<unknown>(
    (part, key) =>
      typeof part === "object" && part !== null
        ? (part as Readonly<Record<string, unknown>>)[key]
        : undefined,
    value,
  );
}

/** The JSON schema keywords that this module inspects. */
interface JsonSchema {
  readonly type?: string | undefined;
  readonly anyOf?: readonly JsonSchema[] | undefined;
  readonly const?: unknown;
  readonly enum?: readonly unknown[] | undefined;
  readonly required?: readonly string[] | undefined;
  readonly properties?: Readonly<Record<string, JsonSchema>> | undefined;
  readonly additionalProperties?: boolean | JsonSchema | undefined;
  readonly items?: JsonSchema | undefined;
  readonly prefixItems?: readonly JsonSchema[] | undefined;
  readonly [keyword: string]: unknown;
}

/**
 * Replaces each discriminated union (on `kind` or `fault`) with the branch that the value selects, so that
 * errors describe that branch and not all of them.
 */
function narrow(schema: JsonSchema, value: unknown): JsonSchema {
  if (Array.isArray(value)) return narrowList(schema, value);
  if (typeof value !== "object" || value === null) return schema;
  const key = schema.anyOf === undefined ? undefined : findDiscriminator(schema.anyOf);
  if (key !== undefined)
    return selectBranch(schema.anyOf ?? [], key, value as Readonly<Record<string, unknown>>);
  return narrowObject(schema, value as Readonly<Record<string, unknown>>);
}

function narrowList(schema: JsonSchema, value: readonly unknown[]): JsonSchema {
  const { items } = schema;
  if (items === undefined) return schema;
  return { ...schema, prefixItems: value.map((element) => narrow(items, element)) };
}

function narrowObject(schema: JsonSchema, value: Readonly<Record<string, unknown>>): JsonSchema {
  const properties = Object.entries(schema.properties ?? {}).map(([key, property]) => [
    key,
    narrow(property, value[key]),
  ]);
  return { ...schema, properties: Object.fromEntries(properties) };
}

function selectBranch(
  branches: readonly JsonSchema[],
  key: string,
  value: Readonly<Record<string, unknown>>,
): JsonSchema {
  const selected = value[key];
  const chosen = branches.find((branch) =>
    selected === undefined ? !branch.required?.includes(key) : branch.properties?.[key]?.const === selected,
  );
  if (chosen !== undefined) return narrowObject(chosen, value);
  const constants = branches.map((branch) => branch.properties?.[key]?.const);
  return { type: "object", required: [key], properties: { [key]: { enum: constants } } };
}

/** Finds the key that has a different constant in every branch. */
function findDiscriminator(branches: readonly JsonSchema[]): string | undefined {
  const [first] = branches;
  return Object.keys(first?.properties ?? {}).find((key) => {
    const constants = branches.map((branch) => branch.properties?.[key]?.const);
    return (
      constants.every((constant) => typeof constant === "string") &&
      new Set(constants).size === branches.length
    );
  });
}
