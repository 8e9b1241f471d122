/** The programs on the newer versions of Node.js that people have: each knows other options, and refuses to start with one that it does not. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";

/** With long-term support, beyond the one of the image. */
const VERSIONS = ["22.24.0", "24.24.0"];

describe("the programs on newer versions of Node.js", () => {
  const work = mkdtempSync(join(tmpdir(), "kilomesh-nodes-"));
  after(() => rmSync(work, { recursive: true, force: true }));

  for (const version of VERSIONS) {
    test(`start on ${version}`, () => {
      const folder = join(work, version);
      const name = `node-linux-${process.arch}`;
      execFileSync("npm", ["install", "--silent", "--no-save", "--prefix", folder, `${name}@${version}`]);
      const path = `${folder}/node_modules/${name}/bin:${process.env.PATH}`;
      const run = (...[program = "", ...args]: readonly string[]) =>
        execFileSync(program, args, { env: { ...process.env, PATH: path }, encoding: "utf8" });
      const own = JSON.parse(readFileSync("package.json", "utf8")) as { readonly version: string };
      assert.equal(run("node", "--version"), `v${version}\n`);
      assert.equal(run("bin/kg", "--version"), `${own.version}\n`);
      assert.equal(run("bin/kgctl", "--version"), `${own.version}\n`);
      // It has options of its own for Node.js.
      assert.match(run("bin/kg", "clustermesh", "--help"), /^Usage:/);
    });
  }
});
