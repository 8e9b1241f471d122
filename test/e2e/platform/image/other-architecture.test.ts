/** Cross-builds the container image for the other architecture and runs its programs under QEMU. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";

const OTHER =
  process.arch === "arm64" ? { name: "amd64", machine: "x86_64" } : { name: "arm64", machine: "aarch64" };

/** The test copies QEMU to this path in the unpacked image. */
const EMULATOR = "/emulator";

describe(`the image for ${OTHER.name}`, () => {
  const work = mkdtempSync(join(tmpdir(), "kilomesh-image-"));
  const [archive, root] = [join(work, "image.tar"), join(work, "root")];

  before(() => {
    const env = { ...process.env, ARCHITECTURE: OTHER.name };
    execFileSync("sh", ["scripts/image/build.sh", "kilomesh:other", archive, root], {
      env,
      stdio: "inherit",
    });
    copyFileSync(`/usr/bin/qemu-${OTHER.machine}-static`, join(root, EMULATOR));
  });

  after(() => rmSync(work, { recursive: true, force: true }));

  /** Runs a program in the image and returns its exit code and combined output. */
  const run = (command: readonly string[], environment: NodeJS.ProcessEnv = {}) => {
    const env = { PATH: "/usr/sbin:/usr/bin", ...environment };
    const ran = spawnSync("chroot", [root, EMULATOR, ...command], { env, encoding: "utf8" });
    return { status: ran.status, output: `${ran.stdout}${ran.stderr}` };
  };

  test("declares its architecture", () => {
    const [manifest] = JSON.parse(fromArchive("manifest.json")) as [{ readonly Config: string }];
    const config = JSON.parse(fromArchive(manifest.Config)) as { readonly architecture: string };
    assert.equal(config.architecture, OTHER.name);
  });

  test("has the page of kgctl dashboard", () => {
    assert.ok(readFileSync(join(root, "opt/kilomesh/dist/dashboard/page.js")).length > 0);
  });

  test("runs kg and kgctl, and loads the netlink addon", () => {
    const { version } = JSON.parse(readFileSync("package.json", "utf8")) as { readonly version: string };
    for (const program of ["kg", "kgctl"]) {
      const ran = run(["/usr/bin/node", `/opt/kilomesh/dist/${program}.cjs`, "--version"]);
      assert.deepEqual(ran, { status: 0, output: `${version}\n` });
    }
    // kg.cjs only selects a bundle. A usage error shows that the bundle of each role loads.
    for (const subcommand of [[], ["clustermesh"], ["meshmesh"], ["webhook"], ["plan"]]) {
      const args = [...subcommand, "--bogus"];
      const { status, output } = run(["/usr/bin/node", "/opt/kilomesh/dist/kg.cjs", ...args]);
      assert.equal(status, 2, output);
    }
    const script = `console.log(process.arch, typeof require("/opt/kilomesh/dist/netlink.node").open)`;
    const loaded = run(["/usr/bin/node", "-e", script]);
    assert.equal(loaded.output, `${OTHER.name === "amd64" ? "x64" : OTHER.name} function\n`);
  });

  test("runs the helper programs with their shared libraries", () => {
    const tools = {
      "/usr/bin/wireguard-go": "--version",
      "/usr/bin/busybox": "true",
    };
    for (const [program, argument] of Object.entries(tools)) {
      const { status, output } = run([program, argument]);
      assert.equal(status, 0, `${program}: ${output}`);
    }
    // QEMU does not support netfilter sockets, so nft can only get as far as opening one.
    assert.match(run(["/usr/sbin/nft", "list", "tables"]).output, /Netlink socket: Protocol not supported/);
  });

  test("runs the CNI plugins", () => {
    for (const plugin of ["bandwidth", "bridge", "host-local", "loopback", "portmap"]) {
      const { status, output } = run([`/opt/cni/bin/${plugin}`], { CNI_COMMAND: "VERSION" });
      assert.equal(status, 0, output);
      assert.match(output, /"supportedVersions":/);
    }
  });

  function fromArchive(file: string): string {
    return execFileSync("tar", ["-xOf", archive, file], { encoding: "utf8" });
  }
});
