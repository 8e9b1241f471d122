/**
 * Nodes of real clusters on a machine with cgroup v2: an emulated one, as few machines of ours have it. Whole clusters would take hours there; what
 * hangs on cgroups is one node that runs a pod.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { promisify } from "node:util";
import { BUSYBOX, nodeFiles } from "../../cluster/node-files.ts";
import { clusterPrograms } from "../../cluster/programs.ts";

/** Below .build, which the emulated machine shares. */
const SHARED = `${process.cwd()}/.build/cluster-v2`;

/** Where the node has its files there. */
const FOLDER = "/tmp/node";

const MEMORY = 64 * 1024 * 1024;

/** It needs no API server, and with the host's network no CNI file. */
const POD = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "alone", namespace: "default" },
  spec: {
    hostNetwork: true,
    containers: [
      {
        name: "alone",
        image: BUSYBOX,
        imagePullPolicy: "Never",
        // Both: else the kubelet puts it among those that may use more.
        resources: { limits: { memory: String(MEMORY), cpu: "200m" } },
      },
    ],
  },
};

it("a node runs a pod within its limits on a machine with cgroup v2", async () => {
  const { kube, containerd, images } = await clusterPrograms();
  writeNode(images);
  const command = ["bash", "test/e2e/platform/cluster-v2/one-node.sh", SHARED, FOLDER, containerd, kube];
  const guest = ["scripts/guest/run.mjs", "--minutes=18", "--silence=8", ...command];
  const { stdout } = await promisify(execFile)(process.execPath, guest);
  assert.match(stdout, new RegExp(`^/kubepods/pod[^/]+/[^/]+/memory.max ${MEMORY}$`, "m"));
});

function writeNode(images: string): void {
  const files = nodeFiles({
    name: "alone",
    address: "127.0.0.1",
    location: "none",
    isControlPlane: false,
    podRange: "10.244.0.0/16",
    proxyMode: "nftables",
    folder: FOLDER,
    kubelet: "",
    kubeProxy: "",
    ca: "",
  });
  rmSync(SHARED, { recursive: true, force: true });
  for (const folder of ["pods", "images"]) mkdirSync(`${SHARED}/${folder}`, { recursive: true });
  for (const [file, text] of Object.entries(files)) writeFileSync(`${SHARED}/${file}`, text);
  // Without a kubeconfig a kubelet runs what lies in its folder, and asks nobody.
  writeFileSync(`${SHARED}/kubelet.flags`, "--hostname-override=alone");
  const alone = {
    staticPodPath: `${FOLDER}/pods`,
    failCgroupV1: true,
    authentication: { webhook: { enabled: false } },
    authorization: { mode: "AlwaysAllow" },
  };
  const kubelet = { ...JSON.parse(files["kubelet.yaml"] ?? "{}"), ...alone };
  writeFileSync(`${SHARED}/kubelet.yaml`, JSON.stringify(kubelet));
  writeFileSync(`${SHARED}/pods/alone.yaml`, JSON.stringify(POD));
  symlinkSync(`${images}/busybox.tar`, `${SHARED}/images/busybox.tar`);
}
