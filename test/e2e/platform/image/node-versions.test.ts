/** Runs the programs on every supported Node.js version, because their V8 options and TLS differ. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";

for (const version of ["20.19.0", "22.24.0", "24.24.0", "26.15.1"]) {
  describe(`Node.js ${version}`, () => {
    const folder = mkdtempSync(join(tmpdir(), "kilomesh-node-"));
    const name = `node-linux-${process.arch}`;
    const env = { ...process.env, PATH: `${folder}/package/bin:${process.env.PATH}` };
    const run = (program: string, ...args: readonly string[]) =>
      execFileSync(program, args, { env, encoding: "utf8" });

    before(() => {
      // `npm install` can hang while it unpacks this large file.
      execFileSync("npm", ["pack", "--silent", `${name}@${version}`], { cwd: folder });
      execFileSync("tar", ["-xzf", `${name}-${version}.tgz`], { cwd: folder });
      assert.equal(run("node", "--version"), `v${version}\n`);
    });
    after(() => rmSync(folder, { recursive: true }));

    test("starts the programs", () => {
      const own = JSON.parse(readFileSync("package.json", "utf8")).version;
      for (const program of ["bin/kg", "bin/kgctl", "dist/kg-launcher.cjs"])
        assert.equal(run(program, "--version"), `${own}\n`);
      // This subcommand has its own V8 options.
      assert.match(run("bin/kg", "clustermesh", "--help"), /^Usage:/);
    });

    test("gives npm's kg the memory options, if it has process.execve", () => {
      const probe = join(folder, "probe.cjs");
      writeFileSync(probe, 'process.on("exit", () => console.log(process.version, process.execArgv));');
      const output = run(
        "env",
        `NODE_OPTIONS=--require=${probe}`,
        `PATH=${process.env.PATH}`,
        `${folder}/package/bin/node`,
        "dist/kg-launcher.cjs",
        "tunnel",
        "--log-level=info",
        "--help",
      );
      assert.match(output, /^Usage:/);
      assert.ok(output.includes(`v${version}`), "the launcher switched to the Node.js on the PATH");
      assert.equal(output.includes("--optimize-for-size"), !version.startsWith("20."));
    });

    test("passes the tests of the Kubernetes client", () => {
      const files = ["src/kube/client/client.test.ts", "src/kube/client/failures.test.ts"];
      assert.match(run("node", "scripts/test.mjs", `client-on-${version}`, ...files), / passed, 0 failed$/m);
    });

    test("runs the demo", () => assert.match(run("bin/lab", "demo", "--once"), /^demo: 110\/110 paths ok$/m));
  });
}
