/** Types and helpers for JSON values and Kubernetes objects. */

export type Json = null | boolean | number | string | Json[] | JsonMap;

/** A JSON object. Undefined fields are not serialized. */
export interface JsonMap {
  [field: string]: Json | undefined;
}

/** The metadata that this server uses. Other fields are stored unchanged. */
export interface ObjectMeta extends JsonMap {
  name?: string;
  generateName?: string;
  namespace?: string;
  uid?: string;
  resourceVersion?: string;
  generation?: number;
  creationTimestamp?: string;
  deletionTimestamp?: string;
  labels?: Record<string, string>;
  annotations?: Record<string, string>;
  finalizers?: string[];
}

/** Stored objects are never mutated, so readers may keep references to them. */
export interface ApiObject extends JsonMap {
  apiVersion: string;
  kind: string;
  metadata: ObjectMeta;
}

export function isMap(value: Json | undefined): value is JsonMap {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}

/** Reads an own property. Clients choose field names, which may be `toString` or `__proto__`. */
export function own(map: JsonMap, field: string): Json | undefined {
  return Object.hasOwn(map, field) ? map[field] : undefined;
}

/** This and the next two helpers return an empty value if the type does not match. */
export function asMap(value: Json | undefined): JsonMap {
  return isMap(value) ? value : {};
}

export function asList(value: Json | undefined): Json[] {
  return Array.isArray(value) ? value : [];
}

export function asString(value: Json | undefined): string {
  return typeof value === "string" ? value : "";
}

export function copy<Value extends Json>(value: Value): Value {
  // Unlike structuredClone, this shares strings, which halves the cost of a write in the scale benchmarks.
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copy) as Value;
  const result = { ...(value as JsonMap) };
  for (const field of Object.keys(result)) result[field] = copy(result[field] as Json);
  return result as Value;
}

/** Deep equality that ignores field order, and treats undefined fields as absent. */
export function equal(a: Json | undefined, b: Json | undefined): boolean {
  if (a === b) return true;
  if (Array.isArray(a) && Array.isArray(b)) {
    return a.length === b.length && a.every((item, index) => equal(item, b[index]));
  }
  if (!isMap(a) || !isMap(b)) return false;
  return [...new Set([...Object.keys(a), ...Object.keys(b)])].every((field) => equal(a[field], b[field]));
}
