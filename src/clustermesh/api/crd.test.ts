import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JsonSchema } from "../../kube/index.ts";
import { CLUSTER_MESH_CRD } from "./crd.ts";

describe("the ClusterMesh CRD", () => {
  const [version] = CLUSTER_MESH_CRD.spec.versions;
  const root = version?.schema.openAPIV3Schema;

  it("has the names, scope, version and subresource of kilo-clustermesh-operator's CRD", () => {
    const { group, scope, names } = CLUSTER_MESH_CRD.spec;
    assert.equal(CLUSTER_MESH_CRD.metadata.name, "clustermeshes.kilo.squat.ai");
    assert.deepEqual([group, scope], ["kilo.squat.ai", "Namespaced"]);
    assert.deepEqual(
      [names.kind, names.listKind, names.singular],
      ["ClusterMesh", "ClusterMeshList", "clustermesh"],
    );
    assert.ok(names.shortNames?.includes("cm"));
    assert.deepEqual([version?.name, version?.served, version?.storage], ["v1alpha1", true, true]);
    assert.deepEqual(version?.subresources, { status: {} });
  });

  it("keeps that operator's field types, defaults and required fields, and adds only optional fields", () => {
    assert.deepEqual(fieldsOf(root?.properties?.spec?.properties?.clusters?.items), {
      name: "string!",
      local: "boolean=false",
      kubeconfigSecretRef: "object",
      allowedNetworks: "array!",
      wireguardPort: "integer=51820",
      persistentKeepalive: "integer",
      topologyLabel: "string",
      wireguardCIDR: "string",
    });
    const status = root?.properties?.status;
    const cluster = fieldsOf(status?.properties?.clusters?.items);
    const required = Object.entries(cluster).filter(([, type]) => type.includes("!"));
    assert.deepEqual(Object.fromEntries(required), {
      name: "string!",
      registeredPeers: "integer!",
      skippedNodes: "integer!",
    });
    assert.deepEqual(status?.properties?.conditions?.["x-kubernetes-list-map-keys"], ["type"]);
  });

  it("contains no null, because one rule without an expression makes the API server reject the CRD", () => {
    assert.doesNotMatch(JSON.stringify(CLUSTER_MESH_CRD), /null/);
  });

  it("enforces the spec's constraints with validation rules that have readable messages", () => {
    const clusters = root?.properties?.spec?.properties?.clusters;
    const fields = clusters?.items?.properties;
    const validated = [clusters, clusters?.items, fields?.allowedNetworks?.items, fields?.wireguardCIDR];
    const rules = validated.flatMap((schema) => schema?.["x-kubernetes-validations"]);
    assert.equal(rules.length, 5);
    for (const rule of rules) assert.match(`${rule?.rule}: ${rule?.message}`, /self\..*: [a-z].* /);
  });

  it("bounds every list and string that a rule reads, to stay within the API server's CEL cost limit", () => {
    const clusters = root?.properties?.spec?.properties?.clusters;
    const networks = clusters?.items?.properties?.allowedNetworks;
    assert.deepEqual(
      [
        clusters?.maxItems,
        clusters?.items?.properties?.name?.maxLength,
        networks?.maxItems,
        networks?.items?.maxLength,
      ],
      [128, 63, 64, 49],
    );
  });
});

/** Maps each field to its type, followed by `!` if it is required and by `=` and its default. */
function fieldsOf(schema: JsonSchema | undefined): Record<string, string> {
  return Object.fromEntries(
    Object.entries(schema?.properties ?? {}).map(([name, field]) => {
      const defaultValue = field.default === undefined ? "" : `=${field.default}`;
      return [name, `${field.type}${schema?.required?.includes(name) ? "!" : ""}${defaultValue}`];
    }),
  );
}
