/** Locates the binaries and images of a real cluster. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { findPrograms } from "../../../src/lab/control-plane/real/index.ts";

export interface ClusterPrograms {
  readonly apiServer: string;
  readonly etcd: string;
  /** Folder with kubelet, kube-proxy, controller manager and scheduler. */
  readonly kube: string;
  /** Folder with containerd, its shim, ctr and runc. */
  readonly containerd: string;
  /** Folder with Docker archives. */
  readonly images: string;
}

let imagesBuilt: Promise<unknown> | undefined;

/** Finds the programs, and builds the images once. @param older see `ClusterOptions` */
export async function clusterPrograms(older = false): Promise<ClusterPrograms> {
  const env = older ? { KILOMESH_KUBERNETES: "", KILOMESH_ETCD: "3.4" } : {};
  const find = await findPrograms("scripts/kubernetes.sh", { nodes: true, env });
  console.log(`# Kubernetes ${find("nodes").version} on etcd ${find("etcd").version}`);
  const images = `${process.cwd()}/.build/cluster-images`;
  imagesBuilt ??= promisify(execFile)("test/e2e/cluster/images.sh", [images]);
  await imagesBuilt;
  return {
    apiServer: find("kube-apiserver").path,
    etcd: find("etcd").path,
    kube: find("nodes").path,
    containerd: find("containerd").path,
    images,
  };
}
