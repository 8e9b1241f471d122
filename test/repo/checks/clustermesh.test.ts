/** Compares the ClusterMesh documentation with the code. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { dump } from "js-yaml";
import { CLUSTER_MESH_CRD, MESH_REASONS } from "../../../src/clustermesh/index.ts";
import { filesBelow, read } from "./sources.ts";
import { tableAfter } from "./tables.ts";

const DEFINITION = "docs/clustermesh-crd.yaml";
const PAGE = "docs/reference/clustermesh.md";

describe("docs/clustermesh-crd.yaml", () => {
  it("matches the code (UPDATE_GOLDEN=1 node scripts/test.mjs unit test/repo/checks -- clustermesh)", () => {
    const head = `# kubectl apply --server-side -f ${DEFINITION}\n# Generated from src/clustermesh/api/crd.ts.\n`;
    const text = head + dump(CLUSTER_MESH_CRD, { lineWidth: -1, noRefs: true });
    if (process.env.UPDATE_GOLDEN !== undefined) writeFileSync(DEFINITION, text);
    assert.equal(read(DEFINITION), text);
  });
});

describe("docs/reference/clustermesh.md", () => {
  it("lists every reason with its meaning, in order", () => {
    const rows = tableAfter(PAGE, "| Reason |");
    const expected = Object.entries(MESH_REASONS).sort(([a], [b]) => (a < b ? -1 : 1));
    assert.deepEqual(
      rows.map(([reason, meaning]) => [reason, meaning]),
      expected.map(([reason, meaning]) => [`\`${reason}\``, meaning]),
    );
  });

  it("covers every reason that the controller uses, including those of Events", () => {
    // The admission policies in join/ use the API server's own reasons, and services/plan/ those of
    // ServiceExports and ServiceImports.
    const files = filesBelow("src/clustermesh", [".ts"]).filter(
      (file) => !/test|\/join\/|\/services\/plan\//.test(file),
    );
    const given = files.flatMap((file) => [...read(file).matchAll(/\breason: "(\w+)"/g)]);
    const unknown = given.map(([, reason = ""]) => reason).filter((reason) => !(reason in MESH_REASONS));
    assert.ok(given.length > 0);
    assert.deepEqual(unknown, []);
  });
});
