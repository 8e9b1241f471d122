/** The command lines of etcd and kube-apiserver. */
import { isIP } from "node:net";
import { join } from "node:path";
import { ISSUER } from "./tokens.ts";

/** Where things lie below the folder of a cluster. */
export const FILES = {
  /** Certificates of the API server and of its clients. */
  pki: "pki",
  /** Certificates of etcd, by an authority of its own: no client of the API server may read etcd. */
  etcdPki: "etcd-pki",
  etcdData: "etcd-data",
  signingKey: "service-account.key",
} as const;

/** The name of the API server's certificate for etcd. */
export const ETCD_CLIENT = "kube-apiserver";

export interface Place {
  readonly folder: string;
  /** Address that both listen on. */
  readonly address: string;
  readonly ports: Ports;
}

export interface Ports {
  readonly api: number;
  readonly etcd: number;
  readonly etcdPeer: number;
}

/** They live for minutes, and a quarter of what their start costs is collecting garbage that would fit into memory (0.5 GB instead of 0.3). */
const COLLECT_LITTLE = ["env", "GOGC=off", "GOMEMLIMIT=1GiB"];

export function etcdCommand(program: string, { folder, address, ports }: Place): string[] {
  const client = `https://${inUrl(address)}:${ports.etcd}`;
  const peer = `https://${inUrl(address)}:${ports.etcdPeer}`;
  const pki = join(folder, FILES.etcdPki);
  const server = { cert: join(pki, "server.crt"), key: join(pki, "server.key"), ca: join(pki, "ca.crt") };
  return [
    ...COLLECT_LITTLE,
    program,
    "--name=lab",
    `--data-dir=${join(folder, FILES.etcdData)}`,
    `--listen-client-urls=${client}`,
    `--advertise-client-urls=${client}`,
    `--listen-peer-urls=${peer}`,
    `--initial-advertise-peer-urls=${peer}`,
    `--initial-cluster=lab=${peer}`,
    ...["--client-cert-auth", `--trusted-ca-file=${server.ca}`],
    ...[`--cert-file=${server.cert}`, `--key-file=${server.key}`],
    ...["--peer-client-cert-auth", `--peer-trusted-ca-file=${server.ca}`],
    ...[`--peer-cert-file=${server.cert}`, `--peer-key-file=${server.key}`],
    // A lab that loses power is thrown away; waiting for disks would only make it slow.
    "--unsafe-no-fsync",
    "--logger=zap",
    "--log-level=warn",
  ];
}

export function apiServerCommand(program: string, place: Place, flags: readonly string[]): string[] {
  const { folder, address, ports } = place;
  const pki = join(folder, FILES.pki);
  const etcdPki = join(folder, FILES.etcdPki);
  const signingKey = join(folder, FILES.signingKey);
  return [
    ...COLLECT_LITTLE,
    program,
    `--etcd-servers=https://${inUrl(address)}:${ports.etcd}`,
    `--etcd-cafile=${join(etcdPki, "ca.crt")}`,
    `--etcd-certfile=${join(etcdPki, `client-${ETCD_CLIENT}.crt`)}`,
    `--etcd-keyfile=${join(etcdPki, `client-${ETCD_CLIENT}.key`)}`,
    `--bind-address=${address}`,
    `--secure-port=${ports.api}`,
    `--advertise-address=${isFitForPods(address) ? address : ADVERTISED_INSTEAD}`,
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

/** The first of the range is the API server's own, and pods reach it by that. */
export const API_SERVICE = "10.96.0.1";

/** What pods shall use; nobody does here. An address for documentation (RFC 5737). */
const ADVERTISED_INSTEAD = "192.0.2.1";

/** A loopback address is refused, and one of another family than the services'. */
function isFitForPods(address: string): boolean {
  return isIP(address) === 4 && !address.startsWith("127.");
}

function inUrl(address: string): string {
  return isIP(address) === 6 ? `[${address}]` : address;
}
