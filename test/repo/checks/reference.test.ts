/** Checks that docs/reference is up to date, and regenerates it on request. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { describe, it } from "node:test";
import { PEER_CRD } from "../../../src/api/index.ts";
import { KG_COMMANDS } from "../../../src/cli/kg/index.ts";
import { loadKgctlCommands } from "../../../src/cli/kgctl/commands.test-kit.ts";
import { CLUSTER_MESH_CRD } from "../../../src/clustermesh/index.ts";
import { AGENT_ANNOTATION, ANNOTATION_MEANINGS, ANNOTATIONS } from "../../../src/mesh/index.ts";
import { annotationsPage } from "./reference/annotations.ts";
import { definitionsPage } from "./reference/definitions.ts";
import { UPDATE } from "./reference/markdown.ts";
import { metricsPage } from "./reference/metrics.ts";
import { programPage } from "./reference/programs.ts";
import { valuesPage } from "./reference/values.ts";
import { filesBelow } from "./sources.ts";

const KGCTL_COMMANDS = await loadKgctlCommands();

const PAGES: Readonly<Record<string, () => string>> = {
  "annotations.md": annotationsPage,
  "kg.md": () => programPage("kg", KG_COMMANDS, "The node agent, the controllers and the offline planners."),
  "kgctl.md": () =>
    programPage("kgctl", KGCTL_COMMANDS, "The administrator's tool, also available as `kubectl kilo`."),
  "metrics.md": metricsPage,
  "objects.md": () => definitionsPage([PEER_CRD, CLUSTER_MESH_CRD]),
  "values.md": valuesPage,
};

describe("docs/reference", () => {
  for (const [name, make] of Object.entries(PAGES)) {
    it(`${name} matches the code (${UPDATE})`, () => {
      const file = `docs/reference/${name}`;
      const text = make();
      if (process.env.UPDATE_GOLDEN !== undefined) writeFileSync(file, text);
      assert.equal(existsSync(file) ? readFileSync(file, "utf8") : "", text);
    });
  }

  it("has no other generated pages, and no row without a description", () => {
    const files = filesBelow("docs/reference", [".md"]);
    assert.deepEqual(
      files.filter((file) => readFileSync(file, "utf8").includes("<!-- Generated from")),
      Object.keys(PAGES).map((name) => `docs/reference/${name}`),
    );
    const undescribed = files
      .flatMap((file) => readFileSync(file, "utf8").split("\n"))
      .filter((line) => /^\| `.*\|\s+\|$/.test(line));
    assert.deepEqual(undescribed, []);
  });

  it("describes every Node annotation", () => {
    assert.deepEqual(
      ANNOTATION_MEANINGS.map(({ annotation }) => annotation).sort(),
      [...Object.values(ANNOTATIONS), AGENT_ANNOTATION].sort(),
    );
  });
});
