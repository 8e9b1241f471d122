/** `kg clean-up --wait`, which replaces the agent's pod before an uninstall. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { kubeconfigOf, startCluster, type TestCluster } from "../../clustermesh/clusters.ts";
import { KG } from "./program.ts";
import { assertSandbox, run, until } from "./sandbox.ts";

const PORT = 11_107;

/** It retries every 5 s, and starts slowly on an emulated machine. */
const TIMEOUT_MS = 40_000;

describe("kg clean-up --wait", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-stay-"));
  let cluster: TestCluster;
  before(async () => {
    assertSandbox();
    run("ip link set lo up");
    cluster = await startCluster("a", 1, 1);
  });
  after(async () => {
    await cluster?.api.close();
    rmSync(folder, { recursive: true });
  });

  test("retries and stays unready until the host is clean, then runs until it is stopped", async () => {
    cluster.forbidden.add("patch nodes");
    const kubeconfig = join(folder, "kubeconfig");
    writeFileSync(kubeconfig, kubeconfigOf(cluster, "first"));
    const flags = ["--interface=t-stay", "--hostname=a-1", "--cni=false", `--listen=127.0.0.1:${PORT}`];
    const args = [KG, "clean-up", "--wait", `--kubeconfig=${kubeconfig}`, ...flags];
    const kg = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "inherit"] });
    let output = "";
    kg.stdout.on("data", (chunk) => {
      output += chunk;
    });
    try {
      await until("the first try", async () => output.includes("not clean"), TIMEOUT_MS);
      assert.equal(await statusOf("/readyz"), 503);
      assert.equal(await statusOf("/livez"), 200);
      cluster.forbidden.clear();
      await until("a clean host", async () => (await statusOf("/readyz")) === 200, TIMEOUT_MS);
      assert.match(output, /removed annotations of Node a-1\n.*clean; the private key is kept\n$/s);
      assert.equal(kg.exitCode, null);
      const ended = once(kg, "exit");
      kg.kill("SIGTERM");
      assert.deepEqual(await ended, [0, null]);
    } finally {
      kg.kill("SIGKILL");
    }
  });
});

async function statusOf(path: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${PORT}${path}`);
  await response.arrayBuffer();
  return response.status;
}
