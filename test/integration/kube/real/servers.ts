/** Starts a real kube-apiserver and etcd on loopback for a group of tests. */
import { randomInt } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterConfig } from "../../../../src/kube/index.ts";
import {
  type ClientSubject,
  findPrograms,
  type Kubernetes,
  localProcessStarter,
  startKubernetes,
} from "../../../../src/lab/control-plane/real/index.ts";

export interface StartOptions {
  readonly clients?: readonly ClientSubject[];
  readonly flags?: readonly string[];
}

export interface RealServer {
  readonly cluster: Kubernetes;
  /** Holds the servers' certificates and data. */
  readonly folder: string;
  /** For example `v1.37.2 on etcd 3.4.23`. */
  readonly version: string;
  /** Restarts both with empty etcd data, as after losing etcd without a backup. */
  restartWithEmptyEtcd(): Promise<void>;
  /** Stops both and removes their files. */
  close(): Promise<void>;
}

/** Non-default ports, to avoid the machine's own services, and below the ephemeral range. */
const PORTS = { api: 16443, etcd: 12379, etcdPeer: 12380 };

export async function startServer(options: StartOptions = {}): Promise<RealServer> {
  const find = await findPrograms("scripts/kubernetes.sh");
  const [apiServer, etcd] = [find("kube-apiserver"), find("etcd")];
  const folder = await mkdtemp(join(tmpdir(), "kilomesh-kubernetes-"));
  const cluster = await startKubernetes({
    ...options,
    programs: { apiServer: apiServer.path, etcd: etcd.path },
    folder,
    address: loopbackAddress(),
    ports: PORTS,
    start: localProcessStarter(folder),
  }).catch(async (error: unknown) => {
    await rm(folder, { recursive: true });
    throw error;
  });
  return {
    cluster,
    folder,
    version: `v${apiServer.version} on etcd ${etcd.version}`,
    async restartWithEmptyEtcd() {
      await cluster.close();
      await rm(join(folder, "etcd-data"), { recursive: true });
      await cluster.start();
    },
    async close() {
      await cluster.close();
      await rm(folder, { recursive: true });
    },
  };
}

/** Returns a client configuration with the user's certificate. */
export function configOf({ cluster, version }: RealServer, user = "admin"): ClusterConfig {
  const pair = cluster.clients[user];
  return {
    server: cluster.url,
    source: `${user} of ${version}`,
    credentials: () => ({ ca: cluster.ca, certificate: pair?.cert, key: pair?.key }),
  };
}

/** Returns an administrator's kubeconfig, for kubectl and Helm. */
export function kubeconfigOf({ cluster: { url, ca, clients } }: RealServer): object {
  const base64 = (text = "") => Buffer.from(text).toString("base64");
  const user = {
    "client-certificate-data": base64(clients.admin?.cert),
    "client-key-data": base64(clients.admin?.key),
  };
  return {
    apiVersion: "v1",
    kind: "Config",
    "current-context": "c",
    contexts: [{ name: "c", context: { cluster: "c", user: "u" } }],
    clusters: [{ name: "c", cluster: { server: url, "certificate-authority-data": base64(ca) } }],
    users: [{ name: "u", user }],
  };
}

/**
 * A random address per server keeps concurrent test runs apart, and keeps clients' source ports from blocking
 * a restart.
 */
function loopbackAddress(): string {
  return `127.${randomInt(1, 255)}.${randomInt(0, 255)}.${randomInt(1, 255)}`;
}
