/**
 * Checks that the node setup of test/e2e/cluster works with cgroup v2. The test uses an emulated machine,
 * because the host may have cgroup v1. A whole cluster would take hours there, and one node with one pod
 * covers everything that depends on cgroups.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { it } from "node:test";
import { promisify } from "node:util";
import { BUSYBOX, nodeFiles } from "../../cluster/node-files.ts";
import { clusterPrograms } from "../../cluster/programs.ts";

/** The emulated machine shares .build with the host. */
const SHARED = `${process.cwd()}/.build/cluster-v2`;

/** The node's folder inside the emulated machine. */
const FOLDER = "/tmp/node";

const MEMORY = 64 * 1024 * 1024;

/** A static pod needs no API server, and host networking needs no CNI configuration. */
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
        // With both limits the pod is Guaranteed, so its cgroup is directly below kubepods.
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
  // Without a kubeconfig, the kubelet runs standalone and starts only static pods.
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
