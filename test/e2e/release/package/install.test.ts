/** `npm install --global` of the tarball and of a git URL. The source is deleted before the commands run. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { copyCheckout } from "./checkout.ts";

describe("the npm package", () => {
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  const work = mkdtempSync(join(tmpdir(), "kilomesh-package-"));
  const tarball = join(work, `kilomesh-${version}.tgz`);
  const onlyNode = { PATH: join(work, "only-node") };

  function run(program: string, args: readonly string[], env = {}) {
    return execFileSync(program, args, {
      cwd: work,
      env: { ...process.env, ...env },
      encoding: "utf8",
      stdio: "pipe",
    });
  }

  before(() => {
    const source = join(work, "source");
    const install = (kind: string) => [
      "install",
      "--global",
      "--prefer-offline",
      `--prefix=${join(work, kind)}`,
    ];
    const url = `git+file://${source}`;
    copyCheckout(source);
    run("npm", ["pack", source]);
    run("npm", [...install("tarball"), "--offline", "--ignore-scripts", tarball]);
    run("npm", [...install("git"), url], { npm_config_allow_git: "all" });
    run("npm", [...install("git-without-compiler"), url], {
      npm_config_allow_git: "all",
      CC: "no-such-compiler",
    });
    rmSync(source, { recursive: true });
    mkdirSync(onlyNode.PATH);
    symlinkSync(process.execPath, join(onlyNode.PATH, "node"));
  });
  after(() => rmSync(work, { recursive: true }));

  test("is small, and holds no sources", () => {
    // Graphviz alone is about 500 kB of this.
    assert.ok(statSync(tarball).size < 3_000_000);
    assert.doesNotMatch(run("tar", ["-tf", tarball]), /\.ts$|node_modules/m);
  });

  for (const kind of ["tarball", "git", "git-without-compiler"]) {
    const bin = join(work, kind, "bin");

    test(`${kind}: kgctl, kg plan and lab check need only Node.js`, () => {
      const examples = join(work, kind, "lib/node_modules/kilomesh/docs/examples");
      for (const name of ["kg", "kgctl", "kubectl-kilo", "lab"])
        assert.ok(readFileSync(join(bin, name), "utf8").startsWith("#!/usr/bin/env node\n"), name);
      assert.equal(run(`${bin}/kgctl`, ["version"], onlyNode), `${version}\n`);
      assert.match(
        run(`${bin}/kg`, ["plan", "-f", `${examples}/two-places.yaml`, "--hostname=a2"], onlyNode),
        /10\.244\.2\.0\/24/,
      );
      run(`${bin}/lab`, ["check", `${examples}/lab/demo.yaml`], onlyNode);
    });

    test(`${kind}: has the dashboard's page, and the licenses of its libraries`, () => {
      const dist = join(work, kind, "lib/node_modules/kilomesh/dist");
      assert.match(readFileSync(join(dist, "dashboard/index.html"), "utf8"), /page\.js/);
      for (const library of ["preact", "cytoscape"])
        assert.match(
          readFileSync(join(dist, "notices/kgctl-dashboard", library, "LICENSE"), "utf8"),
          /Copyright/,
        );
    });

    test(`${kind}: kubectl finds the plugin`, () => {
      assert.equal(
        run("kubectl", ["kilo", "version"], { PATH: `${bin}:${process.env.PATH}` }),
        `${version}\n`,
      );
    });
  }

  for (const kind of ["tarball", "git"]) {
    test(`${kind}: the demo passes all paths, and its dashboard answers`, () => {
      assert.match(run(join(work, kind, "bin/lab"), ["demo", "--once"]), /^demo: 110\/110 paths ok$/m);
    });
  }

  test("the installed kg loads its addon, or reports that a compiler was missing", () => {
    const flags = [
      `--state-folder=${work}/state`,
      `--cni-path=${work}/cni.conflist`,
      "--interface=kilo-package",
    ];
    const cleanUp = (kind: string) =>
      spawnSync("unshare", ["--net", join(work, kind, "bin/kg"), "clean-up", ...flags], {
        cwd: work,
        encoding: "utf8",
      }).output.join("");
    // It reads the host through netlink, and then finds no API server.
    assert.match(cleanUp("tarball"), /^kept annotations/);
    assert.match(cleanUp("git-without-compiler"), /netlink addon.*install gcc/);
  });
});
