/** Tests which binaries scripts/kubernetes.sh selects, using fakes that only print a version. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findPrograms } from "./binaries.ts";

describe("finding Kubernetes", () => {
  const folder = mkdtempSync(join(tmpdir(), "kilomesh-programs-"));
  const assets = join(folder, "my assets");
  const cache = join(folder, "cache");
  before(() => {
    fake(`${assets}/kube-apiserver`, "Kubernetes v1.31.4");
    fake(`${assets}/etcd`, "etcd Version: 3.5.16\nGo Version: go1.22.7");
    fake(`${cache}/conda-1.34.3/kube-apiserver`, "Kubernetes v1.34.3");
    fake(`${cache}/etcd-3.4/etcd`, "etcd Version: 3.4.16");
    fake(`${cache}/containerd-debian/containerd`, "containerd 1.6.20");
  });
  after(() => rmSync(folder, { recursive: true }));

  const defaults = {
    KUBEBUILDER_ASSETS: assets,
    KILOMESH_KUBERNETES_CACHE: cache,
    KILOMESH_KUBERNETES: "",
    KILOMESH_ETCD: "",
  };
  const find = (env = {}, nodes = false) =>
    findPrograms("scripts/kubernetes.sh", { nodes, env: { ...defaults, ...env } });

  it("prefers KUBEBUILDER_ASSETS", async () => {
    for (const found of [await find(), await find({ KILOMESH_KUBERNETES: "1.31" })]) {
      assert.deepEqual(found("kube-apiserver"), { version: "1.31.4", path: `${assets}/kube-apiserver` });
      assert.deepEqual(found("etcd"), { version: "3.5.16", path: `${assets}/etcd` });
      assert.throws(() => found("nodes"), /cannot find nodes/);
    }
  });

  it("does not substitute the assets for a requested version", async () => {
    const found = await find({ KILOMESH_KUBERNETES: "1.34", KILOMESH_ETCD: "3.4" });
    assert.deepEqual([found("kube-apiserver").version, found("etcd").version], ["1.34.3", "3.4.16"]);
  });

  it("takes a cluster's API server from the same source as its kubelet", async () => {
    const found = await find({}, true);
    assert.equal(found("nodes").path, `${cache}/conda-1.34.3`);
    assert.equal(dirname(found("kube-apiserver").path), found("nodes").path);
  });

  it("reports missing binaries and unsupported versions", async () => {
    for (const [env, message] of [
      [
        { KILOMESH_KUBERNETES: "1.37" },
        /kube-apiserver-1\.37\.\d+ is missing \(run scripts\/kubernetes\.sh\)/,
      ],
      [{ KILOMESH_KUBERNETES: "1.12" }, /KILOMESH_KUBERNETES is 1\.12; use 1\.29/],
      [{ KILOMESH_ETCD: "2" }, /KILOMESH_ETCD is 2; use 3\.4/],
      [{ KUBEBUILDER_ASSETS: folder }, /has no executable kube-apiserver/],
    ] as const) {
      await assert.rejects(find(env), { code: "missing", message });
    }
  });
});

function fake(path: string, version: string): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, `#!/bin/sh\necho '${version}'\n`, { mode: 0o755 });
}
