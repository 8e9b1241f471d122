import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { capturedIo } from "../framework/io.test-kit.ts";
import { runKgctl } from "./index.ts";

describe("kgctl dashboard", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-dashboard-"));
  const kubeconfig = join(folder, "kubeconfig");
  after(() => rmSync(folder, { recursive: true }));

  /** Returns the exit code and the error. No address may be printed. */
  async function fail(...flags: string[]): Promise<string> {
    const { io, output } = capturedIo();
    const code = await runKgctl(["dashboard", `--kubeconfig=${kubeconfig}`, ...flags], io);
    assert.equal(output.stdout, "");
    return `${code} ${output.stderr}`;
  }

  it("rejects a port that is out of range", async () => {
    assert.match(await fail("--listen-port=65536"), /^2 .*--listen-port.*from 0 to 65535/);
  });

  it("fails in one line for a missing kubeconfig", async () => {
    assert.match(await fail(), /^1 kgctl: cannot .*kubeconfig.*\n$/);
  });

  it("fails in one line for a cluster that does not answer", async (t) => {
    const api = createServer((socket) => socket.resetAndDestroy()).listen(0, "127.0.0.1");
    t.after(() => api.close());
    await once(api, "listening");
    const server = `https://127.0.0.1:${(api.address() as AddressInfo).port}`;
    const config = {
      "current-context": "a",
      contexts: [{ name: "a", context: { cluster: "a" } }],
      clusters: [{ name: "a", cluster: { server } }],
    };
    writeFileSync(kubeconfig, JSON.stringify(config));
    assert.match(await fail(), /^1 kgctl: cannot .*127\.0\.0\.1.*\n$/);
  });
});
