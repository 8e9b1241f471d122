/** The demo suggests kubectl commands, so it must find a usable kubectl or explain how to get one. */
import assert from "node:assert/strict";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";
import { findKubectl } from "./kubectl.ts";
import { kubectlLines } from "./text.ts";

const SCRIPT = "scripts/kubectl.sh";

describe("finding kubectl for the demo", () => {
  const { PATH, KILOMESH_KUBECTL, KILOMESH_KUBECTL_CACHE, KUBEBUILDER_ASSETS } = process.env;
  const saved = { PATH, KILOMESH_KUBECTL, KILOMESH_KUBECTL_CACHE, KUBEBUILDER_ASSETS };
  let folder: string;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), "kubectl-"));
    mkdirSync(join(folder, "bin"));
    delete process.env.KILOMESH_KUBECTL;
    delete process.env.KUBEBUILDER_ASSETS;
    process.env.KILOMESH_KUBECTL_CACHE = join(folder, "cache");
    process.env.PATH = `${join(folder, "bin")}:${saved.PATH}`;
  });

  after(() => {
    for (const [name, value] of Object.entries(saved)) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
    rmSync(folder, { recursive: true, force: true });
  });

  /** Installs a fake kubectl with this minor version at the front of the PATH. */
  function install(minor: number): string {
    const path = join(folder, "bin/kubectl");
    writeFileSync(path, `#!/bin/sh\necho '{"clientVersion": {"minor": "${minor}"}}'\n`);
    chmodSync(path, 0o755);
    return path;
  }

  test("ignores a version that is too old, and downloads nothing", async () => {
    install(20);
    assert.equal(await findKubectl(SCRIPT), undefined);
  });

  test("uses a version that is new enough", async () => {
    const path = install(31);
    assert.equal(await findKubectl(SCRIPT), path);
  });

  test("uses a previously downloaded copy", async () => {
    install(20);
    const cache = join(folder, "cache/v35-2.2.2");
    mkdirSync(cache, { recursive: true });
    writeFileSync(join(cache, "kubectl"), "#!/bin/sh\n", { mode: 0o755 });
    assert.equal(await findKubectl(SCRIPT), join(cache, "kubectl"));
  });

  test("prints its path, adds it to the PATH, or names the download script", () => {
    assert.deepEqual(kubectlLines("/usr/bin/kubectl", "/scripts/kubectl.sh", "/bin:/usr/bin"), [
      "  # kubectl is /usr/bin/kubectl",
    ]);
    assert.deepEqual(kubectlLines("/cache/kubectl", "/scripts/kubectl.sh", "/bin:/usr/bin"), [
      "  export PATH=/cache:$PATH  # for kubectl",
    ]);
    const none = kubectlLines(undefined, "/scripts/kubectl.sh").join("\n");
    assert.match(none, /kubectl is not installed.*; \/scripts\/kubectl\.sh downloads it and prints its path/);
  });
});
