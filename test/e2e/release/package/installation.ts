/** `npm install --global` of the tarball or of a git URL. The source is deleted before the commands run. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { copyCheckout, installTarball } from "./checkout.ts";

export function describeInstallation(kind: "tarball" | "git" | "git-without-compiler"): void {
  describe(`the npm package, installed from ${kind}`, () => {
    const { version } = JSON.parse(readFileSync("package.json", "utf8"));
    const work = mkdtempSync(join(tmpdir(), "kilomesh-package-"));
    const tarball = join(work, `kilomesh-${version}.tgz`);
    const bin = join(work, "prefix/bin");
    const installed = join(work, "prefix/lib/node_modules/kilomesh");
    const onlyNode = { PATH: join(work, "only-node") };
    const hasAddon = kind !== "git-without-compiler";

    function run(program: string, args: readonly string[], env = {}) {
      return execFileSync(program, args, {
        cwd: work,
        env: { ...process.env, ...env },
        encoding: "utf8",
        stdio: "pipe",
      });
    }

    before(() => {
      if (kind === "tarball") installTarball(work);
      else {
        const source = join(work, "source");
        const env = { npm_config_allow_git: "all", ...(!hasAddon && { CC: "no-such-compiler" }) };
        copyCheckout(source);
        run(
          "npm",
          ["install", "--global", "--prefer-offline", `--prefix=${work}/prefix`, `git+file://${source}`],
          env,
        );
        rmSync(source, { recursive: true });
      }
      mkdirSync(onlyNode.PATH);
      symlinkSync(process.execPath, join(onlyNode.PATH, "node"));
    });
    after(() => rmSync(work, { recursive: true }));

    if (kind === "tarball") {
      test("is small, and holds no sources", () => {
        // Graphviz alone is about 500 kB of this.
        assert.ok(statSync(tarball).size < 3_000_000);
        assert.doesNotMatch(run("tar", ["-tf", tarball]), /\.ts$|node_modules/m);
      });
    }

    test("kgctl, kg plan and lab check need only Node.js", () => {
      const examples = join(installed, "docs/examples");
      for (const name of ["kg", "kgctl", "kubectl-kilo", "lab"])
        assert.ok(readFileSync(join(bin, name), "utf8").startsWith("#!/usr/bin/env node\n"), name);
      assert.equal(run(`${bin}/kgctl`, ["version"], onlyNode), `${version}\n`);
      assert.match(
        run(`${bin}/kg`, ["plan", "-f", `${examples}/two-places.yaml`, "--hostname=a2"], onlyNode),
        /10\.244\.2\.0\/24/,
      );
      run(`${bin}/lab`, ["check", `${examples}/lab/demo.yaml`], onlyNode);
    });

    test("has the dashboard's page, and the licenses of its libraries", () => {
      const dist = join(installed, "dist");
      assert.match(readFileSync(join(dist, "dashboard/index.html"), "utf8"), /page\.js/);
      for (const library of ["preact", "cytoscape"])
        assert.match(
          readFileSync(join(dist, "notices/kgctl-dashboard", library, "LICENSE"), "utf8"),
          /Copyright/,
        );
    });

    test("has the charts, and kgctl install says that it needs Helm", () => {
      assert.match(readFileSync(join(installed, "charts/kilomesh/Chart.yaml"), "utf8"), /^name: kilomesh$/m);
      assert.throws(
        () =>
          run(`${bin}/kgctl`, ["install", "--master=https://127.0.0.1:1"], {
            ...onlyNode,
            HOME: work,
            KUBECONFIG: "",
          }),
        /cannot find helm in the PATH/,
      );
    });

    test("kubectl finds the plugin", () => {
      assert.equal(
        run("kubectl", ["kilo", "version"], { PATH: `${bin}:${process.env.PATH}` }),
        `${version}\n`,
      );
    });

    if (hasAddon) {
      test("the demo passes all paths, and its dashboard answers", () => {
        assert.match(run(`${bin}/lab`, ["demo", "--once"]), /^demo: 110\/110 paths ok$/m);
      });
    }

    test(hasAddon ? "kg loads its addon" : "kg reports that a compiler was missing", () => {
      const flags = [
        `--state-folder=${work}/state`,
        `--cni-path=${work}/cni.conflist`,
        "--interface=kilo-package",
      ];
      const { output } = spawnSync("unshare", ["--net", `${bin}/kg`, "clean-up", ...flags], {
        cwd: work,
        encoding: "utf8",
      });
      // With the addon, it reads the host through netlink, and then finds no API server.
      assert.match(output.join(""), hasAddon ? /^kept annotations/ : /netlink addon.*install gcc/);
    });
  });
}
