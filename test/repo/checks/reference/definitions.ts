/** Generates the page of CRD fields. */
import type { CustomResourceDefinition, JsonSchema } from "../../../../src/kube/index.ts";
import { code, page, table } from "./markdown.ts";

export function definitionsPage(definitions: readonly CustomResourceDefinition[]): string {
  return page(
    "Peer and ClusterMesh",
    "the CRDs in src/api and src/clustermesh/api",
    "`kubectl explain peer.spec` and `kubectl explain clustermesh.spec` show the same descriptions. Fields marked * are required.",
    ...definitions.flatMap(definitionParts),
  );
}

/** kubectl resolves this short name to ConfigMaps, so it is not worth listing. */
const CONFIG_MAP_SHORT_NAME = "cm";

function definitionParts({ spec }: CustomResourceDefinition): string[] {
  const { group, scope, names, versions } = spec;
  return versions.flatMap(({ name, schema }) => {
    const { description = "", properties = {} } = schema.openAPIV3Schema;
    const where = scope === "Cluster" ? "Cluster-scoped." : "Namespaced.";
    const short = (names.shortNames ?? [])
      .filter((name) => name !== CONFIG_MAP_SHORT_NAME)
      .map(code)
      .join(", ");
    return [
      `## ${names.kind}`,
      `${description} API version \`${group}/${name}\`. Short name: ${short}. ${where}`,
      ...["spec", "status"].flatMap((part) => {
        const below = properties[part];
        return below === undefined ? [] : [`### ${names.kind} ${part}`, fieldTable(below)];
      }),
    ];
  });
}

function fieldTable(schema: JsonSchema): string {
  return table(["Field", "Type", "Meaning"], fieldRows(schema, ""));
}

function fieldRows(schema: JsonSchema, path: string): string[][] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const star = schema.required?.includes(name) ? " *" : "";
    const below = field.items ?? field;
    const own = `${path}${name}${field.items === undefined ? "" : "[]"}`;
    const row = [`${code(own)}${star}`, typeOf(field), meaningOf(field)];
    // Conditions have the standard Kubernetes fields.
    return name === "conditions" ? [row] : [row, ...fieldRows(below, `${own}.`)];
  });
}

function typeOf({ type, items, format }: JsonSchema): string {
  if (items !== undefined) return `list of ${typeOf(items)}`;
  return format === "date-time" ? "time" : type;
}

function meaningOf(field: JsonSchema): string {
  const { description = "", default: initial, minimum, maximum, minItems, maxItems } = field;
  const rules = (field["x-kubernetes-validations"] ?? []).concat(
    field.items?.["x-kubernetes-validations"] ?? [],
  );
  const bounds = [
    initial === undefined ? "" : `Default: ${code(String(initial))}.`,
    minimum === undefined ? "" : `At least ${minimum}.`,
    maximum === undefined ? "" : `At most ${maximum}.`,
    minItems === undefined ? "" : `At least ${minItems} ${minItems === 1 ? "item" : "items"}.`,
    maxItems === undefined ? "" : `At most ${maxItems} items.`,
    ...rules.map(({ message }) => `Validation: ${message}.`),
  ];
  return [description, ...bounds].filter((text) => text !== "").join(" ");
}
