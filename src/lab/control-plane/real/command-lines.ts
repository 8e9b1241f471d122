/** The command lines of etcd and kube-apiserver. */
import { isIP } from "node:net";
import { join } from "node:path";
import { ISSUER } from "./tokens.ts";

/** Paths relative to a cluster's folder. */
export const FILES = {
  /** Certificates of the API server and its clients. */
  pki: "pki",
  /** etcd has a separate CA, so that clients of the API server cannot read etcd directly. */
  etcdPki: "etcd-pki",
  etcdData: "etcd-data",
  signingKey: "service-account.key",
} as const;

/** The user name with which the API server connects to etcd. */
export const ETCD_CLIENT = "kube-apiserver";

export interface ServerConfig {
  readonly folder: string;
  /** The address that both servers listen on. */
  readonly address: string;
  readonly ports: Ports;
}

export interface Ports {
  readonly api: number;
  readonly etcd: number;
  readonly etcdPeer: number;
}

/**
 * Garbage collection takes a quarter of the servers' startup time. They run only for minutes, so it is turned
 * off below 1 GiB. They then use 0.5 GB instead of 0.3 GB.
 */
const REDUCED_GC = ["env", "GOGC=off", "GOMEMLIMIT=1GiB"];

export function etcdCommand(program: string, { folder, address, ports }: ServerConfig): string[] {
  const client = `https://${urlHost(address)}:${ports.etcd}`;
  const peer = `https://${urlHost(address)}:${ports.etcdPeer}`;
  const pki = join(folder, FILES.etcdPki);
  const server = { cert: join(pki, "server.crt"), key: join(pki, "server.key"), ca: join(pki, "ca.crt") };
  return [
    ...REDUCED_GC,
    program,
    "--name=lab",
    `--data-dir=${join(folder, FILES.etcdData)}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=lab=${peer}`,
    "--client-cert-auth",
    `--trusted-ca-file=${server.ca}`,
    `--cert-file=${server.cert}`,
    `--key-file=${server.key}`,
    "--peer-client-cert-auth",
    `--peer-trusted-ca-file=${server.ca}`,
    `--peer-cert-file=${server.cert}`,
    `--peer-key-file=${server.key}`,
    // A lab's data is disposable, so fsync would only slow it down.
    "--unsafe-no-fsync",
    "--logger=zap",
    "--log-level=warn",
  ];
}

export function apiServerCommand(program: string, config: ServerConfig, flags: readonly string[]): string[] {
  const { folder, address, ports } = config;
  const pki = join(folder, FILES.pki);
  const etcdPki = join(folder, FILES.etcdPki);
  const signingKey = join(folder, FILES.signingKey);
  return [
    ...REDUCED_GC,
    program,
    `--etcd-servers=https://${urlHost(address)}:${ports.etcd}`,
    `--etcd-cafile=${join(etcdPki, "ca.crt")}`,
    `--etcd-certfile=${join(etcdPki, `client-${ETCD_CLIENT}.crt`)}`,
    `--etcd-keyfile=${join(etcdPki, `client-${ETCD_CLIENT}.key`)}`,
    `--bind-address=${address}`,
    `--secure-port=${ports.api}`,
    `--advertise-address=${isAdvertisable(address) ? address : PLACEHOLDER_ADDRESS}`,
    `--tls-cert-file=${join(pki, "server.crt")}`,
    `--tls-private-key-file=${join(pki, "server.key")}`,
    `--client-ca-file=${join(pki, "ca.crt")}`,
    `--service-account-issuer=${ISSUER}`,
    `--service-account-key-file=${signingKey}`,
    `--service-account-signing-key-file=${signingKey}`,
    "--authorization-mode=Node,RBAC",
    "--enable-admission-plugins=NodeRestriction",
    `--service-cluster-ip-range=${SERVICE_RANGE}`,
    "--allow-privileged",
    ...flags,
  ];
}

/** The default range of kubeadm. */
const SERVICE_RANGE = "10.96.0.0/12";

/** The ClusterIP of the `kubernetes` Service, which is the first address of the range. */
export const API_SERVICE = "10.96.0.1";

/** A documentation address (RFC 5737), advertised when the real one cannot be. No pod uses it then. */
const PLACEHOLDER_ADDRESS = "192.0.2.1";

/** kube-apiserver refuses to advertise a loopback address, or one outside the Services' IP family. */
function isAdvertisable(address: string): boolean {
  return isIP(address) === 4 && !address.startsWith("127.");
}

function urlHost(address: string): string {
  return isIP(address) === 6 ? `[${address}]` : address;
}
