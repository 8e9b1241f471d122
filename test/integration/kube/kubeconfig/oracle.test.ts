/** Runs kubectl and kgctl with the same files and environment, and compares what the servers receive. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { it } from "node:test";
import { parseYaml } from "../../../../src/kube/yaml/index.ts";
import { type Case, cases } from "./cases.ts";
import { type Servers, startServers } from "./servers.ts";

/** Each sends one request. */
const KUBECTL = ["kubectl", "version"];
const KGCTL = [resolve("bin/kgctl"), "clustermesh", "status"];
const PATHS = /\/version|\/apis\/\S+\/clustermeshes/;

it("kgctl gives a kubeconfig the meaning that kubectl gives it", async (t) => {
  const servers = await startServers();
  t.after(() => servers.close());
  for (const [name, each] of Object.entries(cases(servers))) {
    await t.test(name, async () => {
      const expected = await run(KUBECTL, each, servers);
      const actual = await run(KGCTL, each, servers);
      assert.equal(expected.failed, each.refused !== undefined, `kubectl: ${expected.stderr}`);
      if (each.refused === undefined) {
        assert.deepEqual(actual.effects, expected.effects);
        assert.match(actual.stderr, /^kgctl: .* has no ClusterMesh;.*\n$/);
        const { log, execInfo } = actual.effects;
        assert.match(
          [...log, JSON.stringify(execInfo) ?? ""].join("\n").trim(),
          new RegExp(each.sees ?? "^api "),
        );
      } else {
        assert.ok(actual.failed);
        assert.doesNotMatch(actual.effects.log.join("\n"), /^api /m);
        assert.deepEqual(actual.effects.saved, expected.effects.saved);
        assert.match(actual.stderr, /^kgctl: cannot /);
        assert.match(actual.stderr, each.refused);
        assert.doesNotMatch(actual.stderr, /wrong|revoked|\n +at /);
      }
    });
  }
});

async function run([program = "", ...args]: readonly string[], each: Case, { log }: Servers) {
  const home = mkdtempSync(join(tmpdir(), "kilomesh-kubeconfig-"));
  const read = (name: string) =>
    existsSync(join(home, name)) ? readFileSync(join(home, name), "utf8") : undefined;
  try {
    for (const [name, content] of Object.entries(each.files)) {
      mkdirSync(dirname(join(home, name)), { recursive: true });
      writeFileSync(join(home, name), content, { mode: 0o700 });
    }
    const env = { PATH: process.env.PATH, HOME: home, KUBECONFIG: "config", ...each.env };
    const { failed, stderr } = await new Promise<{ failed: boolean; stderr: string }>((done) => {
      const child = execFile(
        program,
        [...args, ...(each.args ?? [])],
        { cwd: home, env },
        (error, _, stderr) => done({ failed: error !== null, stderr }),
      );
      child.stdin?.on("error", () => {}).end(read("dir/plugin") && "not for the plugin");
    });
    const saved = Object.keys(each.files).flatMap((name) => {
      const text = read(name) ?? "";
      return text.includes("auth-provider") ? (parseYaml(text) as { users: unknown }).users : [];
    });
    const effects = {
      // The programs differ in how often they connect and retry.
      log: [...new Set(log.splice(0).map((line) => line.replace(PATHS, "/PATH")))],
      execInfo: JSON.parse(read("exec-info") ?? "null") ?? undefined,
      execInput: read("exec-input"),
      saved,
    };
    return { failed, stderr, effects };
  } finally {
    rmSync(home, { recursive: true });
  }
}
