/**
 * Runs `make release` and `make publish` against a real container registry and a fake npm registry, both on
 * loopback.
 */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, describe, test } from "node:test";
import { promisify } from "node:util";
import { copyCheckout } from "../package/checkout.ts";

describe("a release", () => {
  const { version } = JSON.parse(readFileSync("package.json", "utf8"));
  const work = mkdtempSync(join(tmpdir(), "kilomesh-release-"));
  const uploads: { authorization: unknown; body: string }[] = [];
  const npm = createServer(async (request, response) => {
    const isUpload = request.method === "PUT";
    if (isUpload) uploads.push({ authorization: request.headers.authorization, body: await text(request) });
    response.writeHead(isUpload ? 200 : 404).end("{}");
  });
  let server: ChildProcess;
  let registry: string;

  async function run(program: string, ...args: readonly string[]) {
    const env = { ...process.env, DOCKER_CONFIG: join(work, "docker"), MAKEFLAGS: "" };
    return (await promisify(execFile)(program, args, { cwd: work, env })).stdout.trim();
  }
  const tool = async (name: string, ...args: readonly string[]) =>
    run(await run("scripts/tool.sh", name), ...args);

  before(async () => {
    copyCheckout(work);
    await once(npm.listen(0, "127.0.0.1"), "listening");
    const child = spawn(await run("scripts/tool.sh", "crane"), [
      "registry",
      "serve",
      "--address=127.0.0.1:0",
    ]);
    server = child;
    const [line] = await once(child.stderr, "data");
    registry = `localhost:${/port (\d+)/.exec(String(line))?.[1]}/team`;
    await run("make", "release", `REGISTRY=${registry}`, `TAG=v${version}`);
    await publish(registry);
  });
  after(() => {
    server?.kill();
    npm.close();
    rmSync(work, { recursive: true });
  });

  for (const architecture of ["amd64", "arm64"]) {
    test(`has an image for ${architecture} under the common tag, with an SBOM attached`, async () => {
      const image = await tool(
        "crane",
        "digest",
        "--full-ref",
        `--platform=linux/${architecture}`,
        `${registry}/kg:${version}`,
      );
      assert.equal(JSON.parse(await tool("crane", "config", image)).architecture, architecture);
      const { manifests } = JSON.parse(await tool("oras", "discover", "--format=json", image));
      await tool("oras", "pull", manifests[0].reference);
      const { packages } = JSON.parse(readFileSync(join(work, `image-${architecture}.spdx.json`), "utf8"));
      const versionOf = (packageName: string) =>
        packages.find(({ name }: { name: string }) => name === packageName)?.versionInfo;
      assert.match(versionOf("node"), /^24\./);
      assert.match(versionOf("nftables"), /^1\.1\./);
      for (const name of [
        "kilomesh",
        "js-yaml",
        "libc6",
        "golang.zx2c4.com/wireguard",
        "github.com/containernetworking/plugins",
      ])
        assert.ok(versionOf(name), name);
    });
  }

  test("has charts that use that image", async () => {
    for (const chart of ["kilomesh", "clustermesh", "meshmesh"]) {
      const args = ["template", `oci://${registry}/charts/${chart}`, "--plain-http", `--version=${version}`];
      assert.ok(
        (await run(await run("scripts/helm.sh"), ...args)).includes(`image: ${registry}/kg:${version}`),
      );
    }
  });

  test("uploads the npm tarball that was built", () => {
    const tarball = readFileSync(join(work, `dist/release/kilomesh-${version}.tgz`), "base64");
    assert.deepEqual(
      uploads.map(({ authorization, body }) => [authorization, body.includes(tarball)]),
      [["Bearer token", true]],
    );
  });

  test("rejects a mismatched tag, a missing registry, and files built for another registry", async () => {
    await assert.rejects(
      run("make", "release", `REGISTRY=${registry}`, "TAG=v0.0.0"),
      /the tag is v0.0.0, but/,
    );
    await assert.rejects(run("make", "release", "REGISTRY="), /set REGISTRY/);
    await assert.rejects(publish(`${registry}2`), /built for another registry/);
  });

  function publish(target: string) {
    // npm reads both spellings, and neither may keep pointing at a real registry.
    const url = `http://127.0.0.1:${(npm.address() as AddressInfo).port}`;
    const toNpm = [`npm_config_registry=${url}`, `NPM_CONFIG_REGISTRY=${url}`, "NPM_TOKEN=token"];
    return run(
      "make",
      "publish",
      `REGISTRY=${target}`,
      "REGISTRY_USER=user",
      "REGISTRY_PASSWORD=password",
      ...toNpm,
    );
  }
});
