import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, it } from "node:test";
import { loadKubectlConfig } from "../kubectl/index.ts";
import { loadAgentConfig } from "./agent-config.ts";
import { parseClusterConfig } from "./load.ts";

const kubeconfig = (cluster = "", user = "") => `current-context: a
contexts: [{ name: a, context: { cluster: a, user: a } }]
clusters: [{ name: a, cluster: { server: "https://a.example", ${cluster} } }]
users: [{ name: a, user: { ${user} } }]
`;

describe("the size of a kubeconfig", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-size-"));
  after(() => rmSync(folder, { recursive: true }));
  const fileOf = (text: string) => {
    writeFileSync(join(folder, "config"), text);
    return join(folder, "config");
  };
  const loaders = [
    (path: string) => loadAgentConfig({ kubeconfig: path }, assert.fail),
    (path: string) => loadKubectlConfig({ kubeconfig: path }),
  ];

  it("is limited for a device that never ends, also one that the file refers to", () => {
    for (const load of loaders) {
      assert.throws(() => load("/dev/zero"), /cannot read kubeconfig \/dev\/zero: it is larger than 16 MiB/);
      for (const text of [
        kubeconfig("certificate-authority: /dev/zero"),
        kubeconfig("", "tokenFile: /dev/zero"),
      ])
        assert.throws(() => load(fileOf(text)), /\/dev\/zero.*larger than 16 MiB/);
    }
  });

  it("may be exactly 16 MiB", () => {
    const text = `${kubeconfig()}#`.padEnd(16 * 1024 * 1024, "x");
    assert.equal(loadKubectlConfig({ kubeconfig: fileOf(text) }).server, "https://a.example");
    assert.throws(
      () => parseClusterConfig(`${text}x`, "Secret a/b"),
      /Secret a\/b: it is larger than 16 MiB/,
    );
  });

  it("is limited in values, which take far more memory than their text", () => {
    const text = `${kubeconfig()}a: [${"1,".repeat(500_000)}]`;
    assert.throws(() => parseClusterConfig(text, "Secret a/b"), /it has more than 500000 values/);
  });

  it("is limited after a few aliases have repeated a long value", () => {
    const text = `${kubeconfig()}a: &a ${"x".repeat(100_000)}\nb: &b [${"*a,".repeat(20)}]\nc: [${"*b,".repeat(20)}]`;
    assert.throws(() => parseClusterConfig(text, "Secret a/b"), /aliases expand to over 16000000 characters/);
  });
});
