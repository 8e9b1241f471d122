/**
 * Of which types the fields of built-in kinds are, as far as agents and tests write them. Kubernetes decodes into structs, so a field of
 * another type is no object at all: 400, where a rule that is broken gives 422.
 */
import { type ApiObject, asMap, asText, type Json, type JsonMap } from "../json.ts";
import { apiVersionOf, type Resource } from "../resources.ts";
import { DecodeError } from "../status.ts";
import { schemaIssues } from "./schema.ts";

const TEXT: JsonMap = { type: "string", nullable: true };
const INTEGER: JsonMap = { type: "integer", nullable: true };
const TEXTS: JsonMap = { type: "array", nullable: true, items: TEXT };
const MAP_OF_TEXT: JsonMap = { type: "object", nullable: true, additionalProperties: TEXT };
/** RFC 3339 with exactly six decimals. */
const MICRO_TIME: JsonMap = {
  ...TEXT,
  pattern: "^\\d{4}-\\d\\d-\\d\\dT\\d\\d:\\d\\d:\\d\\d\\.\\d{6}(Z|[+-]\\d\\d:\\d\\d)$",
};
const BASE64: JsonMap = {
  ...TEXT,
  pattern: "^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$",
};

/** By plural; fields that are not named may be anything. */
const SHAPES: Readonly<Record<string, JsonMap>> = {
  nodes: map({ spec: map({ podCIDR: TEXT, podCIDRs: TEXTS, providerID: TEXT }) }),
  leases: map({
    spec: map({
      holderIdentity: TEXT,
      leaseDurationSeconds: INTEGER,
      leaseTransitions: INTEGER,
      acquireTime: MICRO_TIME,
      renewTime: MICRO_TIME,
    }),
  }),
  events: map({
    type: TEXT,
    reason: TEXT,
    message: TEXT,
    count: INTEGER,
    involvedObject: map({ kind: TEXT, name: TEXT, namespace: TEXT, uid: TEXT, apiVersion: TEXT }),
  }),
  secrets: map({
    type: TEXT,
    data: { type: "object", nullable: true, additionalProperties: BASE64 },
    stringData: MAP_OF_TEXT,
  }),
  configmaps: map({ data: MAP_OF_TEXT }),
};

/** @throws DecodeError when a field is of a type that its kind does not have */
export function checkShape(resource: Resource, object: ApiObject): void {
  const shape = resource.custom === undefined ? SHAPES[resource.plural] : undefined;
  const [issue] = shape === undefined ? [] : schemaIssues(shape, object);
  if (issue === undefined) return;
  const what = `${resource.kind} in version "${apiVersionOf(resource)}" cannot be handled as a ${resource.kind}`;
  throw new DecodeError(`${what}: ${issue.field}: ${issue.message}`);
}

/** The pod networks of a Node: `podCIDR` alone, or where it is not the first of `podCIDRs`, stands for all (Kubernetes, conversion to v1). */
export function podNetworks(object: ApiObject): string[] {
  const { podCIDR, podCIDRs } = asMap(object.spec);
  const first = asText(podCIDR);
  const all = Array.isArray(podCIDRs) ? podCIDRs.map((network: Json) => asText(network)) : [];
  return first !== "" && all[0] !== first ? [first] : all;
}

function map(properties: Readonly<Record<string, JsonMap>>): JsonMap {
  return { type: "object", nullable: true, properties };
}
