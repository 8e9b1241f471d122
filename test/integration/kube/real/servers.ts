/** The real servers of these tests: each is started on loopback, with the Peer CRD on it, for as long as its group of tests runs. */
import { randomInt } from "node:crypto";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { ClusterConfig } from "../../../../src/kube/index.ts";
import {
  type ClientSubject,
  findPrograms,
  type Kubernetes,
  startHere,
  startKubernetes,
} from "../../../../src/lab/control-plane/real/index.ts";

export interface StartOptions {
  readonly clients?: readonly ClientSubject[];
  readonly flags?: readonly string[];
}

export interface RealServer {
  readonly cluster: Kubernetes;
  /** Versions of both, as they say themselves: `v1.37.2 on etcd 3.4.23`. */
  readonly version: string;
  /** Ends both, takes etcd's data away and starts them again: what a restore without a backup looks like. */
  startFromNothing(): Promise<void>;
  /** Ends it and removes what it left. */
  close(): Promise<void>;
}

/** Not the usual ports, so that nothing of the machine's own is met; below those that the kernel gives to clients. */
const PORTS = { api: 16443, etcd: 12379, etcdPeer: 12380 };

/** Starts kube-apiserver and etcd. */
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
    start: startHere(folder),
  }).catch(async (error: unknown) => {
    await rm(folder, { recursive: true });
    throw error;
  });
  return {
    cluster,
    version: `v${apiServer.version} on etcd ${etcd.version}`,
    async startFromNothing() {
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

/** A client configuration with the certificate of a user. @default the administrator */
export function configOf({ cluster, version }: RealServer, user = "admin"): ClusterConfig {
  const pair = cluster.clients[user];
  return {
    server: cluster.url,
    source: `${user} of ${version}`,
    credentials: () => ({ ca: cluster.ca, certificate: pair?.cert, key: pair?.key }),
  };
}

/** For kubectl and helm, with the rights of an administrator. */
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

/** Another one for each server: checkouts that test at once do not meet, and no client's own port is in the way of a restart. */
function loopbackAddress(): string {
  return `127.${randomInt(1, 255)}.${randomInt(0, 255)}.${randomInt(1, 255)}`;
}
