/** Checks an object against its schema, and explains the first mistake. */
import type { Static, TSchema } from "typebox";
import { Check, Errors } from "typebox/schema";
import { isMapping } from "../../kube/index.ts";
import { describeFalseSpace } from "../../kube/yaml/index.ts";
import { InputError } from "../../runtime/index.ts";
import type { Warn } from "./documents.ts";
import { findUnknownFields, type JsonSchema, shownKey } from "./unknown-fields.ts";

/** Returns the fields of `value` that the schema lists. @throws InputError naming the origin and the field */
export function decode<Schema extends TSchema>(
  schema: Schema,
  value: unknown,
  origin: string,
  warn: Warn,
): Static<Schema> {
  for (const { message, isError } of findUnknownFields(schema, value)) {
    if (isError) throw new InputError(`cannot use ${origin}: ${message}`);
    warn(`${origin}: ${message}, so it is ignored`);
  }
  const normalized = normalize(schema, value);
  if (Check(schema, normalized)) return normalized as Static<Schema>;
  throw new InputError(`cannot use ${origin}: ${firstError(schema, normalized)}`);
}

/** Applies defaults, drops unlisted fields, and treats null as Kubernetes does: as absent, or as empty. */
function normalize(schema: JsonSchema, value: unknown): unknown {
  const { items, properties } = schema;
  if (items && Array.isArray(value))
    return value.map((item) => normalize(items, item ?? (items.type === "string" ? "" : {})));
  if (!isMapping(value)) return value;
  if (schema.patternProperties)
    return Object.fromEntries(Object.entries(value).map(([key, text]) => [key, text ?? ""]));
  if (!properties) return value;
  const result: Record<string, unknown> = {};
  for (const [key, field] of Object.entries(properties)) {
    const given = value[key] ?? field.default;
    if (given !== undefined) result[key] = normalize(field, given);
  }
  return result;
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: "a string",
  number: "a number",
  integer: "an integer",
  boolean: "a boolean",
  array: "a list",
  object: "a mapping",
};

function firstError(schema: TSchema, root: unknown): string {
  const error = Errors(schema, root)[1].find(({ keyword }) => keyword !== "boolean");
  if (error === undefined) return "the object is invalid";
  let [path, value, field] = ["", root, schema as JsonSchema | undefined];
  for (const part of error.instancePath.split("/").slice(1)) {
    const key = part.replaceAll("~1", "/").replaceAll("~0", "~");
    path += field?.items
      ? `[${key}]`
      : field?.patternProperties
        ? `[${shownKey(key)}]`
        : `${path && "."}${key}`;
    value = (value as Record<string, unknown> | undefined)?.[key];
    field = field?.items ?? field?.properties?.[key];
  }
  switch (error.keyword) {
    case "required":
      return `${path}.${error.params.requiredProperties[0]} is missing`;
    case "minLength":
      return `${path} is missing`;
    case "type":
      return `${path} ${typeError(String(error.params.type), value, path)}`;
    default:
      return `${path} ${error.message}`;
  }
}

/** Never shows a string, which could be a misplaced key, or any value of a secret field. */
function typeError(expected: string, value: unknown, path: string): string {
  const isScalar = typeof value === "number" || typeof value === "boolean";
  const shown = isScalar && !path.endsWith("presharedKey") ? ` (${value})` : "";
  return `must be ${TYPE_NAMES[expected]}, not ${TYPE_NAMES[Array.isArray(value) ? "array" : typeof value]}${shown}${typeHint(expected, value)}`;
}

function typeHint(expected: string, value: unknown): string {
  if (typeof value === "boolean" && expected === "string")
    return ": put it in quotes, because YAML reads words such as true, yes, no and on as booleans";
  if (typeof value === "number" && expected === "string") return ": put it in quotes";
  if (typeof value !== "string") return "";
  const falseSpace = describeFalseSpace(value);
  if (falseSpace !== undefined) return `: replace ${falseSpace} with a space, or remove it`;
  if (expected === "array") return ": put it in brackets, or start each item with a dash and a space";
  if (expected === "boolean") return ": write true or false, without quotes";
  return expected === "integer" ? ": write only digits, without quotes or a unit" : "";
}
