/** Page for the objects that we define: each field, from the definitions that API servers get. */
import type { CustomResourceDefinition, JsonSchema } from "../../../../src/kube/index.ts";
import { code, page, table } from "./markdown.ts";

export function definitionsPage(definitions: readonly CustomResourceDefinition[]): string {
  return page(
    "Peer and ClusterMesh",
    "src/api/crds.ts and src/clustermesh/crd.ts",
    "`kubectl explain peer.spec` and `kubectl explain clustermesh.spec` say the same. A field with a star has to be there.",
    ...definitions.flatMap(definitionParts),
  );
}

/** What kubectl takes this one for, whatever else is called so. */
const OF_CONFIG_MAPS = "cm";

function definitionParts({ spec }: CustomResourceDefinition): string[] {
  const { group, scope, names, versions } = spec;
  return versions.flatMap(({ name, schema }) => {
    const { description = "", properties = {} } = schema.openAPIV3Schema;
    const where = scope === "Cluster" ? "It has no namespace." : "It has a namespace.";
    const short = (names.shortNames ?? [])
      .filter((name) => name !== OF_CONFIG_MAPS)
      .map(code)
      .join(", ");
    return [
      `## ${names.kind}`,
      `${description} \`${group}/${name}\`, for kubectl also ${short}. ${where}`,
      ...["spec", "status"].flatMap((part) => {
        const below = properties[part];
        return below === undefined ? [] : [`### ${names.kind} ${part}`, fieldTable(below)];
      }),
    ];
  });
}

function fieldTable(schema: JsonSchema): string {
  return table(["field", "type", "meaning"], fieldRows(schema, ""));
}

function fieldRows(schema: JsonSchema, path: string): string[][] {
  return Object.entries(schema.properties ?? {}).flatMap(([name, field]) => {
    const star = schema.required?.includes(name) ? " *" : "";
    const below = field.items ?? field;
    const own = `${path}${name}${field.items === undefined ? "" : "[]"}`;
    const row = [`${code(own)}${star}`, typeOf(field), meaningOf(field)];
    // Their fields are Kubernetes' own.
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
    minItems === undefined ? "" : `At least ${minItems} of them.`,
    maxItems === undefined ? "" : `At most ${maxItems} of them.`,
    ...rules.map(({ message }) => `Refused otherwise: “${message}”.`),
  ];
  return [description, ...bounds].filter((text) => text !== "").join(" ");
}
