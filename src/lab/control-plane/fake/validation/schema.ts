/**
 * Validates, prunes and defaults objects by a CRD's structural OpenAPI v3 schema.
 *
 * Supports type, required, properties, additionalProperties, items, enum, pattern, minimum, maximum,
 * minLength, maxLength, minItems, maxItems, nullable, allOf, anyOf, oneOf, not and
 * x-kubernetes-int-or-string. Ignores `format` and CEL rules (`x-kubernetes-validations`).
 */
import { asList, asMap, asString, copy, isMap, type Json, type JsonMap, own } from "../json.ts";
import type { FieldIssue } from "../status.ts";

/** Validates a value. @param path the value's field path, which is empty at the root */
export function schemaIssues(schema: JsonMap, value: Json, path = ""): FieldIssue[] {
  if (value === null)
    return schema.nullable === true || schema.type === undefined ? [] : [wrongType(schema, value, path)];
  if (!matchesType(schema, value)) return [wrongType(schema, value, path)];
  const issues = [
    ...enumIssues(schema, value, path),
    ...valueIssues(schema, value, path),
    ...combinedIssues(schema, value, path),
  ];
  if (Array.isArray(value)) {
    const items = asMap(schema.items);
    return [...issues, ...value.flatMap((item, index) => schemaIssues(items, item, `${path}[${index}]`))];
  }
  return isMap(value) ? [...issues, ...mapIssues(schema, value, path)] : issues;
}

function childPathOf(path: string, field: string): string {
  return path === "" ? field : `${path}.${field}`;
}

function mapIssues(schema: JsonMap, value: JsonMap, path: string): FieldIssue[] {
  const issues: FieldIssue[] = [];
  for (const field of asList(schema.required).map(asString)) {
    if (own(value, field) !== undefined) continue;
    issues.push({ field: childPathOf(path, field), reason: "FieldValueRequired", message: "Required value" });
  }
  const properties = asMap(schema.properties);
  for (const [field, child] of Object.entries(value)) {
    const known = own(properties, field);
    const childSchema = known ?? schema.additionalProperties;
    if (!isMap(childSchema) || child === undefined) continue;
    const childPath = known === undefined ? `${path}[${field}]` : childPathOf(path, field);
    issues.push(...schemaIssues(childSchema, child, childPath));
  }
  return issues;
}

function typeOf(value: Json): string {
  if (value === null) return "null";
  if (Array.isArray(value)) return "array";
  if (typeof value === "number") return Number.isInteger(value) ? "integer" : "number";
  return typeof value;
}

function matchesType(schema: JsonMap, value: Json): boolean {
  const type = typeOf(value);
  if (schema["x-kubernetes-int-or-string"] === true) return type === "integer" || type === "string";
  return (
    schema.type === undefined || schema.type === type || (schema.type === "number" && type === "integer")
  );
}

function wrongType(schema: JsonMap, value: Json, path: string): FieldIssue {
  const expected = schema["x-kubernetes-int-or-string"] === true ? "integer,string" : asString(schema.type);
  const quoted = `"${typeOf(value)}"`;
  return {
    field: path,
    reason: "FieldValueTypeInvalid",
    message: `Invalid value: ${quoted}: ${path} in body must be of type ${expected}: ${quoted}`,
  };
}

function enumIssues(schema: JsonMap, value: Json, path: string): FieldIssue[] {
  const allowed = asList(schema.enum);
  if (allowed.length === 0 || allowed.includes(value)) return [];
  const list = allowed.map((item) => JSON.stringify(item)).join(", ");
  const message = `Unsupported value: ${JSON.stringify(value)}: supported values: ${list}`;
  return [{ field: path, reason: "FieldValueNotSupported", message }];
}

function combinedIssues(schema: JsonMap, value: Json, path: string): FieldIssue[] {
  const fits = (part: Json): boolean => schemaIssues(asMap(part), value, path).length === 0;
  const issues = asList(schema.allOf).flatMap((part) => schemaIssues(asMap(part), value, path));
  const invalidValue = (rule: string): void => {
    const quoted = `Invalid value: "${typeOf(value)}"`;
    issues.push({ field: path, reason: "FieldValueInvalid", message: `${quoted}: ${path} in body ${rule}` });
  };
  const any = asList(schema.anyOf);
  if (any.length > 0 && !any.some(fits)) invalidValue("must validate at least one schema (anyOf)");
  const one = asList(schema.oneOf);
  if (one.length > 0 && one.filter(fits).length !== 1)
    invalidValue("must validate one and only one schema (oneOf)");
  if (isMap(schema.not) && fits(schema.not)) invalidValue("must not validate the schema (not)");
  return issues;
}

function valueIssues(schema: JsonMap, value: Json, path: string): FieldIssue[] {
  if (typeof value === "string") return textIssues(schema, value, path);
  if (typeof value === "number") return numberIssues(schema, value, path);
  return Array.isArray(value) ? listIssues(schema, value, path) : [];
}

function textIssues(schema: JsonMap, value: string, path: string): FieldIssue[] {
  const issues: FieldIssue[] = [];
  const { minLength, maxLength, pattern } = schema;
  if (typeof minLength === "number" && value.length < minLength) {
    issues.push(constraintIssue(path, value, `should be at least ${minLength} chars long`));
  }
  if (typeof maxLength === "number" && value.length > maxLength) {
    const message = `Too long: may not be more than ${maxLength} bytes`;
    issues.push({ field: path, reason: "FieldValueTooLong", message });
  }
  if (typeof pattern === "string" && !new RegExp(pattern, "u").test(value)) {
    issues.push(constraintIssue(path, value, `should match '${pattern}'`));
  }
  return issues;
}

function numberIssues(schema: JsonMap, value: number, path: string): FieldIssue[] {
  const issues: FieldIssue[] = [];
  const { minimum, maximum } = schema;
  const aboveOnly = schema.exclusiveMinimum === true;
  const belowOnly = schema.exclusiveMaximum === true;
  if (typeof minimum === "number" && (value < minimum || (aboveOnly && value === minimum))) {
    issues.push(
      constraintIssue(path, value, `should be greater than ${aboveOnly ? "" : "or equal to "}${minimum}`),
    );
  }
  if (typeof maximum === "number" && (value > maximum || (belowOnly && value === maximum))) {
    issues.push(
      constraintIssue(path, value, `should be less than ${belowOnly ? "" : "or equal to "}${maximum}`),
    );
  }
  return issues;
}

function listIssues(schema: JsonMap, value: Json[], path: string): FieldIssue[] {
  const issues: FieldIssue[] = [];
  const { minItems, maxItems } = schema;
  if (typeof minItems === "number" && value.length < minItems) {
    issues.push(constraintIssue(path, value.length, `should have at least ${minItems} items`));
  }
  if (typeof maxItems === "number" && value.length > maxItems) {
    const message = `Too many: ${value.length}: must have at most ${maxItems} items`;
    issues.push({ field: path, reason: "FieldValueTooMany", message });
  }
  return issues;
}

function constraintIssue(path: string, value: Json, rule: string): FieldIssue {
  const message = `Invalid value: ${JSON.stringify(value)}: ${path} in body ${rule}`;
  return { field: path, reason: "FieldValueInvalid", message };
}

const PRESERVE = "x-kubernetes-preserve-unknown-fields";

/** A pruned value, and the paths of the fields that were removed. */
export interface Pruned {
  readonly value: Json;
  readonly unknown: readonly string[];
}

/**
 * Removes fields that are not in the schema, unless it sets `x-kubernetes-preserve-unknown-fields`. The
 * top-level apiVersion, kind and metadata are always kept.
 */
export function prune(schema: JsonMap, value: Json, path = ""): Pruned {
  const unknown: string[] = [];
  const pruned = pruneValue(schema, value, path, unknown);
  return { value: pruned, unknown };
}

function pruneValue(schema: JsonMap, value: Json, path: string, unknown: string[]): Json {
  if (Array.isArray(value)) {
    const items = asMap(schema.items);
    return value.map((item, index) => pruneValue(items, item, `${path}[${index}]`, unknown));
  }
  if (!isMap(value)) return value;
  const properties = asMap(schema.properties);
  const kept: JsonMap = {};
  for (const [field, child] of Object.entries(value)) {
    if (child === undefined) continue;
    const childSchema = own(properties, field) ?? schema.additionalProperties;
    if (path === "" && (field === "apiVersion" || field === "kind" || field === "metadata"))
      kept[field] = child;
    else if (isMap(childSchema))
      kept[field] = pruneValue(childSchema, child, childPathOf(path, field), unknown);
    else if (childSchema === true || schema[PRESERVE] === true) kept[field] = child;
    else unknown.push(childPathOf(path, field));
  }
  return kept;
}

/** Applies the schema's defaults. A null in a non-nullable field is defaulted, or else removed. */
export function withDefaults(schema: JsonMap, value: Json): Json {
  if (Array.isArray(value)) return value.map((item) => withDefaults(asMap(schema.items), item));
  if (!isMap(value)) return value;
  const filled: JsonMap = { ...value };
  for (const [field, property] of Object.entries(asMap(schema.properties))) {
    const child = asMap(property);
    const absent = filled[field] === undefined || (filled[field] === null && child.nullable !== true);
    if (absent && child.default !== undefined) filled[field] = copy(child.default);
    else if (absent) delete filled[field];
    const present = filled[field];
    if (present !== undefined) filled[field] = withDefaults(child, present);
  }
  if (!isMap(schema.additionalProperties)) return filled;
  for (const [field, child] of Object.entries(filled)) {
    if (child === undefined || own(asMap(schema.properties), field) !== undefined) continue;
    filled[field] = withDefaults(schema.additionalProperties, child);
  }
  return filled;
}
