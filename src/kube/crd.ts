/** Types and builders for CustomResourceDefinitions. */
import type { KubeObject } from "./objects.ts";
import type { Resource } from "./resources.ts";

export interface CustomResourceDefinition extends KubeObject {
  readonly spec: {
    readonly group: string;
    readonly scope: "Cluster" | "Namespaced";
    readonly names: {
      readonly kind: string;
      readonly listKind: string;
      readonly plural: string;
      readonly singular: string;
      readonly shortNames?: readonly string[] | undefined;
      readonly categories?: readonly string[] | undefined;
    };
    readonly versions: readonly CustomResourceVersion[];
  };
}

export interface CustomResourceVersion {
  readonly name: string;
  readonly served: boolean;
  readonly storage: boolean;
  readonly schema: { readonly openAPIV3Schema: JsonSchema };
  readonly subresources?: { readonly status?: Readonly<Record<string, never>> | undefined } | undefined;
  readonly additionalPrinterColumns?: readonly PrinterColumn[] | undefined;
}

export interface PrinterColumn {
  readonly name: string;
  readonly type: "string" | "integer" | "date" | "boolean";
  readonly jsonPath: string;
  readonly description?: string | undefined;
  /** 0 is always shown, 1 only with `-o wide`. */
  readonly priority?: number | undefined;
}

/** The subset of OpenAPI v3 that Kilomesh's CRDs use. */
export interface JsonSchema {
  readonly type: "object" | "array" | "string" | "integer" | "boolean";
  readonly format?: string | undefined;
  readonly description?: string | undefined;
  readonly properties?: Readonly<Record<string, JsonSchema>> | undefined;
  readonly required?: readonly string[] | undefined;
  readonly items?: JsonSchema | undefined;
  readonly default?: string | number | boolean | undefined;
  readonly minimum?: number | undefined;
  readonly maximum?: number | undefined;
  readonly minItems?: number | undefined;
  readonly maxItems?: number | undefined;
  readonly maxLength?: number | undefined;
  readonly pattern?: string | undefined;
  readonly "x-kubernetes-validations"?: readonly ValidationRule[] | undefined;
  /** With `map`, items are identified by `x-kubernetes-list-map-keys`. @default "atomic" */
  readonly "x-kubernetes-list-type"?: "atomic" | "set" | "map" | undefined;
  readonly "x-kubernetes-list-map-keys"?: readonly string[] | undefined;
}

/** A CEL rule. The server rejects rules of unbounded cost, so lists and strings need a maximum size. */
export interface ValidationRule {
  readonly rule: string;
  readonly message: string;
}

/** The parts in which Kilomesh's CRDs differ. */
export interface ResourceDescription {
  readonly singular: string;
  readonly shortNames: readonly string[];
  readonly description: string;
  readonly spec: JsonSchema;
  readonly status: JsonSchema;
  /** The type of the summary condition. Its status is the first column, and its reason the first wide one. */
  readonly condition: string;
  /** The columns after the condition's. */
  readonly columns: readonly PrinterColumn[];
  /** Additional columns for `-o wide`. */
  readonly wide?: readonly Omit<PrinterColumn, "priority">[] | undefined;
}

/**
 * Deleting a CRD deletes all its objects. These annotations make Helm, Argo CD and Flux keep it, both when it is
 * dropped from the manifests and when the application is removed.
 */
const KEEP_ANNOTATIONS = {
  "helm.sh/resource-policy": "keep",
  "argocd.argoproj.io/sync-options": "Prune=false,Delete=false",
  "kustomize.toolkit.fluxcd.io/prune": "disabled",
};

/** Builds a CRD with a single version and a status subresource. */
export function defineResource(
  { group, version, plural, kind, namespaced }: Omit<Resource, "objectType">,
  { singular, shortNames, description, spec, status, condition, columns, wide = [] }: ResourceDescription,
): CustomResourceDefinition {
  const conditionPath = (field: string) => `.status.conditions[?(@.type=='${condition}')].${field}`;
  const reason = { name: "Reason", type: "string", jsonPath: conditionPath("reason") } as const;
  const properties = {
    apiVersion: { type: "string" },
    kind: { type: "string" },
    metadata: { type: "object" },
    spec,
    status,
  } as const;
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}`, annotations: KEEP_ANNOTATIONS },
    spec: {
      group,
      scope: namespaced ? "Namespaced" : "Cluster",
      names: { kind, listKind: `${kind}List`, plural, singular, shortNames },
      versions: [
        {
          name: version,
          served: true,
          storage: true,
          subresources: { status: {} },
          additionalPrinterColumns: [
            { name: condition, type: "string", jsonPath: conditionPath("status") },
            ...columns,
            ...[reason, ...wide].map((column) => ({ ...column, priority: 1 })),
            { name: "Age", type: "date", jsonPath: ".metadata.creationTimestamp" },
          ],
          schema: { openAPIV3Schema: { type: "object", description, required: ["spec"], properties } },
        },
      ],
    },
  };
}

/**
 * The schema of a list of metav1.Condition. Only types are validated, because a rejected status update would
 * hide the problem that it reports.
 */
export function conditionsSchema(): JsonSchema {
  return {
    type: "array",
    description: "The latest observations of the object's state, as standard Kubernetes conditions.",
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["type"],
    items: {
      type: "object",
      required: ["type", "status", "reason", "message", "lastTransitionTime"],
      properties: {
        type: { type: "string" },
        status: { type: "string" },
        reason: { type: "string" },
        message: { type: "string" },
        lastTransitionTime: { type: "string", format: "date-time" },
        observedGeneration: { type: "integer", format: "int64" },
      },
    },
  };
}
