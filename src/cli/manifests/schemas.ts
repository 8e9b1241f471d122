/**
 * The fields that the planners read from manifests. Only types are checked here; the planners check values.
 */
import { type TProperties, Type } from "typebox";
import type { UnknownFieldRules } from "./unknown-fields.ts";

const { Optional } = Type;
const Name = Type.String({ minLength: 1 });
const Text = Optional(Type.String());
const Texts = Optional(Type.Array(Type.String()));
const TextMap = Optional(Type.Record(Type.String(), Type.String(), { additionalProperties: false }));
const Integer = Optional(
  Type.Integer({ minimum: Number.MIN_SAFE_INTEGER, maximum: Number.MAX_SAFE_INTEGER }),
);
const Bool = Optional(Type.Boolean());
const Fields = <T extends TProperties>(properties: T, rules: UnknownFieldRules = {}) =>
  Optional(Type.Object(properties, rules));
const List = <T extends TProperties>(properties: T, rules: UnknownFieldRules = {}) =>
  Optional(Type.Array(Type.Object(properties, rules)));

/** These schemas list only a part, and Kubernetes adds fields in every release. */
const PARTIAL: UnknownFieldRules = { unknownFields: "ignore" };
const STRICT: UnknownFieldRules = { unknownFields: "reject" };

const TOP_LEVEL: UnknownFieldRules = { otherFields: ["apiVersion", "kind", "status"] };

/** All fields of ObjectMeta. */
const METADATA = {
  default: {},
  otherFields: [
    "annotations",
    "creationTimestamp",
    "deletionGracePeriodSeconds",
    "deletionTimestamp",
    "finalizers",
    "generateName",
    "generation",
    "labels",
    "managedFields",
    "namespace",
    "ownerReferences",
    "resourceVersion",
    "selfLink",
  ],
};

export const NodeManifest = Type.Object(
  {
    metadata: Type.Object({ name: Name, uid: Text, labels: TextMap, annotations: TextMap }, METADATA),
    spec: Fields({ podCIDR: Text, podCIDRs: Texts }, PARTIAL),
    // GKE writes an empty address for a node that has none.
    status: Fields({ addresses: List({ type: Name, address: Type.String({ default: "" }) }) }, PARTIAL),
  },
  TOP_LEVEL,
);

export const PeerManifest = Type.Object(
  {
    metadata: Type.Object({ name: Name, uid: Text, labels: TextMap }, METADATA),
    spec: Fields({
      allowedIPs: Texts,
      publicKey: Text,
      endpoint: Fields({ dnsOrIP: Fields({ dns: Text, ip: Text }), ip: Text, port: Integer }),
      persistentKeepalive: Integer,
      presharedKey: Text,
      access: Fields({ allowedIPs: Texts, allow: Texts, expires: Text }, STRICT),
    }),
  },
  TOP_LEVEL,
);

export const ConfigMapManifest = Type.Object(
  { metadata: Type.Object({ name: Name, uid: Text }, METADATA), data: TextMap },
  { otherFields: ["apiVersion", "kind", "binaryData", "immutable"] },
);

const ClusterEntry = Type.Object(
  {
    name: Name,
    local: Bool,
    kubeconfigSecretRef: Fields({ name: Name, key: Name }, STRICT),
    allowedNetworks: Type.Array(Type.String(), { default: [] }),
    wireguardPort: Integer,
    persistentKeepalive: Integer,
    topologyLabel: Text,
    wireguardCIDR: Text,
  },
  STRICT,
);

export const ClusterMeshManifest = Type.Object(
  {
    metadata: Type.Object(
      {
        name: Name,
        namespace: Text,
        uid: Text,
        creationTimestamp: Text,
        deletionTimestamp: Text,
        annotations: TextMap,
      },
      METADATA,
    ),
    spec: Type.Object(
      {
        clusters: Type.Array(ClusterEntry, { default: [] }),
        strictNetworks: Bool,
        services: Fields({ enabled: Type.Boolean(), endpointRetentionSeconds: Integer }, STRICT),
      },
      { ...STRICT, default: {} },
    ),
    // The planner keeps the earlier choices recorded here for as long as they are valid.
    status: Fields(
      {
        clusters: List(
          {
            name: Name,
            registeredPeers: Type.Integer({ default: 0 }),
            skippedNodes: Type.Integer({ default: 0 }),
            networks: Texts,
            anchor: Text,
            leaders: List({ location: Type.String({ default: "" }), node: Name }),
          },
          PARTIAL,
        ),
      },
      PARTIAL,
    ),
  },
  TOP_LEVEL,
);
