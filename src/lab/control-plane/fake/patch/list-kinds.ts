/** Determines how each list in an object is merged. */
import { asList, asMap, asString, type Json, type JsonMap } from "../json.ts";

/** An `atomic` list is replaced, and a `set` holds unique scalars. Otherwise these are the merge keys. */
export type ListKind = "atomic" | "set" | readonly string[];

/** Returns the kind of the list at a path of field names. The path has no list indexes. */
export type ListKinds = (path: readonly string[]) => ListKind;

/**
 * Merge keys of built-in kinds by field name, from the patchMergeKey tags in k8s.io/api core/v1. Other lists,
 * such as a Node's taints, are atomic, as they are in Kubernetes.
 */
const BUILT_IN: Readonly<Record<string, ListKind>> = {
  addresses: ["type"],
  conditions: ["type"],
  containers: ["name"],
  env: ["name"],
  ephemeralContainers: ["name"],
  finalizers: "set",
  imagePullSecrets: ["name"],
  initContainers: ["name"],
  ownerReferences: ["uid"],
  podCIDRs: "set",
  volumeMounts: ["mountPath"],
  volumes: ["name"],
};

export const builtInLists: ListKinds = (path) => BUILT_IN[path.at(-1) ?? ""] ?? "atomic";

/** Reads list kinds from a CRD schema's `x-kubernetes-list-type`. Metadata uses the built-in kinds. */
export function schemaLists(schema: JsonMap): ListKinds {
  return (path) => {
    if (path[0] === "metadata") return builtInLists(path);
    let node = schema;
    for (const step of path) {
      while (node.type === "array") node = asMap(node.items);
      node = asMap(asMap(node.properties)[step] ?? node.additionalProperties);
    }
    const type = asString(node["x-kubernetes-list-type"]);
    if (type === "set") return "set";
    return type === "map" ? asList(node["x-kubernetes-list-map-keys"]).map(asString) : "atomic";
  };
}

/** Whether two list items have the same merge keys. */
export function sameItem(a: Json, b: Json, keys: readonly string[]): boolean {
  return keys.every((key) => asMap(a)[key] === asMap(b)[key]);
}
