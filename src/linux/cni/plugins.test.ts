import assert from "node:assert/strict";
import { mkdir, mkdtemp, readdir, readFile, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, it } from "node:test";
import { CNI_PLUGINS, installCniPlugins } from "./plugins.ts";

describe("installCniPlugins", () => {
  let folder: string;
  const install = () =>
    installCniPlugins({ from: join(folder, "image"), to: join(folder, "host"), stateFolder: folder });
  const onHost = (name: string) => readFile(join(folder, "host", name), "utf8");

  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), "kilomesh-plugins-"));
    await writeImagePlugins("1");
  });
  afterEach(() => rm(folder, { recursive: true }));

  it("installs the plugins as executables and skips them on the second run", async () => {
    assert.deepEqual(
      await install(),
      CNI_PLUGINS.map((name) => `${name}: installed`),
    );
    assert.equal((await stat(join(folder, "host/bridge"))).mode & 0o777, 0o755);
    assert.deepEqual(
      await install(),
      CNI_PLUGINS.map((name) => `${name}: up to date`),
    );
    assert.deepEqual((await readdir(join(folder, "host"))).sort(), [...CNI_PLUGINS]);
  });

  it("updates its own plugins and keeps those that another program installed or modified", async () => {
    await mkdir(join(folder, "host"));
    await writeFile(join(folder, "host/bridge"), "the distribution's");
    await install();
    await writeFile(join(folder, "host/portmap"), "changed since");
    await writeImagePlugins("2");
    assert.deepEqual(await install(), [
      "bandwidth: updated",
      "bridge: kept, not managed by kg",
      "host-local: updated",
      "loopback: updated",
      "portmap: kept, not managed by kg",
    ]);
    assert.equal(await onHost("bridge"), "the distribution's");
    assert.equal(await onHost("host-local"), "host-local 2");
  });

  it("overwrites nothing if the record is corrupt, and reports a plugin that the image lacks", async () => {
    await install();
    await writeFile(join(folder, "cni-plugins.json"), "{");
    await writeImagePlugins("2");
    assert.match((await install()).join(), /bridge: kept/);
    await rm(join(folder, "image/portmap"));
    await assert.rejects(install(), /cannot install CNI plugin portmap: it is not in/);
  });

  async function writeImagePlugins(version: string): Promise<void> {
    await mkdir(join(folder, "image"), { recursive: true });
    for (const name of CNI_PLUGINS)
      await writeFile(join(folder, "image", name), `${name} ${version}`, { mode: 0o755 });
  }
});
