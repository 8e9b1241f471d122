/** `npm run docs:build`: the site is whole, and what is broken fails it. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { pathToFileURL } from "node:url";

interface Site {
  readonly files: ReadonlyMap<string, string>;
  readonly faults: readonly string[];
}

describe("the documentation as a site", () => {
  let folder: string;
  let makeSite: (folder: string) => Site;

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), "kilomesh-docs-"));
    ({ makeSite } = await import(pathToFileURL("scripts/docs/site.mjs").href));
  });

  after(() => rmSync(folder, { recursive: true }));

  it("is built: every page, what it links to, styles and the search", () => {
    execFileSync("npm", ["run", "--silent", "docs:build"], { stdio: ["ignore", "ignore", "inherit"] });
    for (const file of ["index", "topology", "reference/kg", "files/deploy/kubeadm.yaml"])
      assert.ok(existsSync(`dist/docs/${file}.html`), file);
    const page = readFileSync("dist/docs/reference/kg.html", "utf8");
    const parts = [...page.matchAll(/(?:src|href)="([^"#]+)"/g)].map(([, address = ""]) => address);
    assert.ok(parts.length >= 30);
    assert.deepEqual(
      parts.filter((part) => !existsSync(join("dist/docs/reference", part))),
      [],
    );
  });

  it("a link, a heading or a file that is not there is named with its line, and so is a page that nobody would find", () => {
    write("index.md", "# Start\n\n## Read\n\n- [One](one.md)\n");
    write(
      "one.md",
      "# One\n\n[good](#one) [itself](one.md#one)\n\n[a](two.md) [b](index.md#nowhere) [c](../no/file.yaml)\n",
    );
    write("lost.md", "# Lost\n");
    const { faults } = makeSite(folder);
    assert.deepEqual(
      faults.map((fault) => fault.replace(`${folder}/`, "")),
      [
        "lost.md: index.md does not list it",
        "one.md:5: broken link two.md: there is no such file",
        "one.md:5: broken link index.md#nowhere: index.md has no heading #nowhere",
        "one.md:5: broken link ../no/file.yaml: there is no such file",
      ],
    );
  });

  it("headings have the addresses that GitHub gives them", () => {
    write("one.md", "# What `kg` does, and why\n\n## Twice\n\n## Twice\n");
    const page = makeSite(folder).files.get("one.html") ?? "";
    for (const id of ["what-kg-does-and-why", "twice", "twice-1"]) assert.ok(page.includes(`id="${id}"`), id);
  });

  function write(page: string, text: string): void {
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, page), text);
  }
});
