import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JsonSchema } from "../../kube/index.ts";
import { CLUSTER_MESH_CRD } from "./crd.ts";

describe("the ClusterMesh definition", () => {
  const [version] = CLUSTER_MESH_CRD.spec.versions;
  const root = version?.schema.openAPIV3Schema;

  it("has the old operator's names, scope, version and sub-resource (clustermesh-operator.md §2.1)", () => {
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

  it("has the old operator's fields with their types, defaults and required ones, and ours are optional (§2.2, §2.4)", () => {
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

  it("has nothing in it that is not there: a server refuses a rule without a text, and with it the whole definition", () => {
    assert.doesNotMatch(JSON.stringify(CLUSTER_MESH_CRD), /null/);
  });

  it("W24: has a rule for each thing that was only documented, with words for people", () => {
    const clusters = root?.properties?.spec?.properties?.clusters;
    const fields = clusters?.items?.properties;
    const ruled = [clusters, clusters?.items, fields?.allowedNetworks?.items, fields?.wireguardCIDR];
    const rules = ruled.flatMap((schema) => schema?.["x-kubernetes-validations"]);
    assert.equal(rules.length, 5);
    for (const rule of rules) assert.match(`${rule?.rule}: ${rule?.message}`, /self\..*: [a-z].* /);
  });

  it("W24: every list and text that a rule looks at is bounded, or a server refuses the definition for its cost", () => {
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

/** Field → type, with `!` where it is required, and its default. */
function fieldsOf(schema: JsonSchema | undefined): Record<string, string> {
  return Object.fromEntries(
    Object.entries(schema?.properties ?? {}).map(([name, field]) => {
      const standard = field.default === undefined ? "" : `=${field.default}`;
      return [name, `${field.type}${schema?.required?.includes(name) ? "!" : ""}${standard}`];
    }),
  );
}
