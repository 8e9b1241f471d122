/**
 * The fields that the planners read from manifests. Only types are checked here; the planners check values.
 */
import { type Static, type TProperties, type TSchema, Type } from "typebox";
import { Check, Errors } from "typebox/schema";
import { CONFIRM_REMOVAL } from "../../clustermesh/index.ts";
import { didYouMean } from "../../runtime/index.ts";
import { InputError } from "../framework/errors.ts";
import { isMapping } from "./documents.ts";

const { Optional } = Type;
const Name = Type.String({ minLength: 1 });
const Text = Optional(Type.String());
const Texts = Optional(Type.Array(Type.String()));
const TextMap = Optional(Type.Record(Type.String(), Type.String(), { additionalProperties: false }));
const Integer = Optional(
  Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER }),
);
const Bool = Optional(Type.Boolean());
const Fields = <T extends TProperties>(properties: T) => Optional(Type.Object(properties));
const List = <T extends TProperties>(properties: T) => Optional(Type.Array(Type.Object(properties)));

/** An unknown field is most likely a typo, and the API server rejects it too. */
const STRICT = { additionalProperties: false };

export const NodeManifest = Type.Object({
  metadata: Type.Object({ name: Name, uid: Text, labels: TextMap, annotations: TextMap }, { default: {} }),
  spec: Fields({ podCIDR: Text, podCIDRs: Texts }),
  // GKE writes an empty address for a node that has none.
  status: Fields({ addresses: List({ type: Name, address: Type.String({ default: "" }) }) }),
});

export const PeerManifest = Type.Object({
  metadata: Type.Object({ name: Name, uid: Text, labels: TextMap }, { default: {} }),
  spec: Fields({
    allowedIPs: Texts,
    publicKey: Text,
    endpoint: Fields({ dnsOrIP: Fields({ dns: Text, ip: Text }), ip: Text, port: Integer }),
    persistentKeepalive: Integer,
    presharedKey: Text,
  }),
});

export const ConfigMapManifest = Type.Object({ data: TextMap });

const ClusterEntry = Type.Object(
  {
    name: Name,
    local: Bool,
    kubeconfigSecretRef: Fields({ name: Name, key: Name }),
    allowedNetworks: Type.Array(Type.String(), { default: [] }),
    wireguardPort: Integer,
    persistentKeepalive: Integer,
    topologyLabel: Text,
    wireguardCIDR: Text,
  },
  STRICT,
);

export const ClusterMeshManifest = Type.Object({
  metadata: Type.Object(
    {
      name: Name,
      namespace: Text,
      uid: Text,
      creationTimestamp: Text,
      deletionTimestamp: Text,
      annotations: Fields({ [CONFIRM_REMOVAL]: Text }),
    },
    { default: {} },
  ),
  spec: Type.Object(
    { clusters: Type.Array(ClusterEntry, { default: [] }), strictNetworks: Bool },
    { ...STRICT, default: {} },
  ),
  // The planner keeps the earlier choices recorded here for as long as they are valid.
  status: Fields({
    clusters: List({
      name: Name,
      registeredPeers: Type.Integer({ default: 0 }),
      skippedNodes: Type.Integer({ default: 0 }),
      networks: Texts,
      anchor: Text,
      leaders: List({ location: Type.String({ default: "" }), node: Name }),
    }),
  }),
});

/** Returns the fields of `value` that the schema lists. @throws InputError naming the origin and the field */
export function decode<Schema extends TSchema>(
  schema: Schema,
  value: unknown,
  origin: string,
): Static<Schema> {
  const normalized = normalize(schema, value);
  if (Check(schema, normalized)) return normalized as Static<Schema>;
  throw new InputError(`cannot use ${origin}: ${firstError(schema, normalized)}`);
}

interface JsonSchema {
  readonly type?: string;
  readonly default?: unknown;
  readonly items?: JsonSchema;
  readonly properties?: Readonly<Record<string, JsonSchema>>;
  readonly patternProperties?: unknown;
  readonly additionalProperties?: unknown;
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
  const result: Record<string, unknown> = schema.additionalProperties === false ? { ...value } : {};
  for (const [key, field] of Object.entries(properties)) {
    const given = value[key] ?? field.default;
    if (given === undefined) delete result[key];
    else result[key] = normalize(field, given);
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
  if (error === undefined) return "too many unknown fields";
  let [path, value, field] = ["", root, schema as JsonSchema | undefined];
  for (const part of error.instancePath.split("/").slice(1)) {
    const key = part.replaceAll("~1", "/").replaceAll("~0", "~");
    path += field?.items ? `[${key}]` : field?.patternProperties ? `["${key}"]` : `${path && "."}${key}`;
    value = (value as Record<string, unknown> | undefined)?.[key];
    field = field?.items ?? field?.properties?.[key];
  }
  switch (error.keyword) {
    case "required":
      return `${path}.${error.params.requiredProperties[0]} is missing`;
    case "minLength":
      return `${path} is missing`;
    case "additionalProperties": {
      const [key = ""] = error.params.additionalProperties;
      return `${path} has no field ${JSON.stringify(key)}${didYouMean(key, Object.keys(field?.properties ?? {}))}`;
    }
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
  const hint = isScalar && expected === "string" ? ": put it in quotes" : "";
  return `must be ${TYPE_NAMES[expected]}, not ${TYPE_NAMES[Array.isArray(value) ? "array" : typeof value]}${shown}${hint}`;
}
