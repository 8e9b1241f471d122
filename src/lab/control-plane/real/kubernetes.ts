/** Starts and controls one etcd and one kube-apiserver. */
import { writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import type { NetConnectOpts } from "node:net";
import { join } from "node:path";
import { errorMessage } from "../../../runtime/index.ts";
import { LabError } from "../../errors.ts";
import type { ManagedProcess, StartProcess } from "../../hosts/process.ts";
import { pollUntil } from "../../wait.ts";
import { type AdminClient, adminClient } from "../admin-client.ts";
import type { SecondaryServer } from "../api-server.ts";
import {
  type Certificates,
  type ClientSubject,
  clientKeyPair,
  type KeyPair,
  makeCertificates,
} from "../certificates.ts";
import {
  API_SERVICE,
  apiServerCommand,
  ETCD_CLIENT,
  etcdCommand,
  FILES,
  type Ports,
} from "./command-lines.ts";
import { newSigningKey, signToken, type TokenClaims } from "./tokens.ts";

export interface KubernetesOptions {
  /** Paths of the binaries. */
  readonly programs: { readonly apiServer: string; readonly etcd: string };
  /** Holds certificates, keys and data. It must be empty or not exist yet. */
  readonly folder: string;
  /** The address that both servers listen on. */
  readonly address: string;
  /** @default 6443, 2379 and 2380 */
  readonly ports?: Ports | undefined;
  /** Users that need a client certificate, besides `admin`. */
  readonly clients?: readonly ClientSubject[] | undefined;
  /** Extra flags for kube-apiserver. */
  readonly flags?: readonly string[] | undefined;
  readonly start: StartProcess;
  /** How this process connects to a port of the servers. @default by TCP to `address` */
  readonly connectOptions?: ((port: number) => NetConnectOpts) | undefined;
  /** Cancels the start. */
  readonly signal?: AbortSignal | undefined;
}

export interface Kubernetes extends AdminClient {
  /** `https://ADDRESS:PORT` */
  readonly url: string;
  /** The API server's CA, in PEM. */
  readonly ca: string;
  /** Client certificates by user name. They include `admin`, who is in system:masters. */
  readonly clients: Readonly<Record<string, KeyPair>>;
  /** The most recent processes, which may have exited. */
  readonly apiServer: ManagedProcess;
  readonly etcd: ManagedProcess;
  /**
   * Starts etcd and then the API server, unless they are running, and waits until they are ready.
   * @throws LabError `process` with the end of the failed server's log
   */
  start(signal?: AbortSignal): Promise<void>;
  /** Stops the API server with SIGTERM, as an upgrade does, and kills it after 5 s. Idempotent. */
  stop(): Promise<void>;
  /** Kills the API server. Idempotent. */
  kill(): Promise<void>;
  /** Suspends the API server, and leaves its connections open. Returns a function that resumes it. */
  freeze(): () => void;
  /**
   * Compacts etcd and returns the revision. The API server serves watches from its cache, so clients notice
   * only after it restarts.
   */
  compact(): Promise<number>;
  /** Starts a second API server on the same etcd, to change objects while the first is down. */
  startAnother(port: number, signal?: AbortSignal): Promise<SecondaryServer>;
  /** Signs a service account token. */
  signToken(claims: TokenClaims): string;
  /** Kills both servers. Their files remain, so `start` can resume from them. Idempotent. */
  close(): Promise<void>;
}

const DEFAULT_PORTS: Ports = { api: 6443, etcd: 2379, etcdPeer: 2380 };

const ADMIN = "admin";

/**
 * On two idle cores etcd starts in 0.3 s and the API server in 3 s. Emulation or load makes it ten times
 * slower.
 */
const START_TIMEOUT_MS = 90_000;

/** Resolves when the API server is ready. On failure, it kills whatever it started. */
export async function startKubernetes(options: KubernetesOptions): Promise<Kubernetes> {
  const { folder, address, programs, flags = [], ports = DEFAULT_PORTS } = options;
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const hosts = ["localhost", "127.0.0.1", address, API_SERVICE, "kubernetes.default.svc"];
  const certificates = await makeCertificates(join(folder, FILES.pki), {
    hosts,
    clients: [{ name: ADMIN, groups: ["system:masters"] }, ...(options.clients ?? [])],
  });
  const etcdCertificates = await makeCertificates(join(folder, FILES.etcdPki), {
    hosts,
    clients: [{ name: ETCD_CLIENT }],
    serverIsClient: true,
  });
  const signingKey = newSigningKey();
  writeFileSync(join(folder, FILES.signingKey), signingKey, { mode: 0o600 });

  function clientFor(port: number, pki: Certificates, user: string): AdminClient {
    const target = options.connectOptions?.(port) ?? { host: address, port };
    return adminClient({ target, ca: pki.ca, ...clientKeyPair(pki, user) });
  }
  const apiClient = clientFor(ports.api, certificates, ADMIN);
  const etcdClient = clientFor(ports.etcd, etcdCertificates, ETCD_CLIENT);
  const apiCommand = (api: number) =>
    apiServerCommand(programs.apiServer, { folder, address, ports: { ...ports, api } }, flags);
  let etcd: ManagedProcess | undefined;
  let apiServer: ManagedProcess | undefined;

  const kubernetes: Kubernetes = {
    ...apiClient,
    url: `https://${address}:${ports.api}`,
    ca: certificates.ca,
    clients: certificates.clients,
    get etcd() {
      return requireStarted("etcd", etcd);
    },
    get apiServer() {
      return requireStarted("kube-apiserver", apiServer);
    },
    async start(signal) {
      if (!etcd?.running) {
        etcd = await options.start("etcd", etcdCommand(programs.etcd, { folder, address, ports }));
        await waitUntilReady("etcd", etcd, etcdClient, "/health", signal);
      }
      if (!apiServer?.running) {
        apiServer = await options.start("kube-apiserver", apiCommand(ports.api));
        await waitUntilReady("kube-apiserver", apiServer, apiClient, "/readyz", signal);
      }
    },
    async startAnother(port, signal) {
      const client = clientFor(port, certificates, ADMIN);
      const server = await options.start(`kube-apiserver-${port}`, apiCommand(port));
      await waitUntilReady("another kube-apiserver", server, client, "/readyz", signal);
      return { expect: client.expect, close: () => server.kill() };
    },
    stop: async () => apiServer?.stop(),
    kill: async () => apiServer?.kill(),
    freeze() {
      const server = kubernetes.apiServer;
      server.signal("SIGSTOP");
      return () => server.signal("SIGCONT");
    },
    async compact() {
      // Reading any key returns the current revision.
      const range = await etcdClient.expect("POST", "/v3/kv/range", { key: btoa("any") });
      const { revision } = (range as { header: { revision: string } }).header;
      await etcdClient.expect("POST", "/v3/kv/compaction", { revision, physical: true });
      return Number(revision);
    },
    signToken: (claims) => signToken(signingKey, claims),
    async close() {
      await apiServer?.kill();
      await etcd?.kill();
    },
  };
  try {
    await kubernetes.start(options.signal);
  } catch (error) {
    await kubernetes.close();
    throw error;
  }
  return kubernetes;
}

async function waitUntilReady(
  name: string,
  server: ManagedProcess,
  client: AdminClient,
  path: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  let lastResult = "";
  const ready = async () => {
    const reply = await client.send("GET", path).catch((error) => ({ status: 0, body: errorMessage(error) }));
    lastResult = JSON.stringify(reply);
    return reply.status === 200;
  };
  if (await pollUntil(ready, { timeoutMs: START_TIMEOUT_MS, intervalMs: 50, process: server, signal }))
    return;
  const reason = server.running ? `it did not become ready (${lastResult})` : "it exited";
  throw new LabError("process", `cannot start ${name}: ${reason}\n${server.tail()}`);
}

function requireStarted(name: string, server: ManagedProcess | undefined): ManagedProcess {
  if (server === undefined) throw new LabError("process", `cannot access ${name}: it was not started`);
  return server;
}
