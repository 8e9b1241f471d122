/** One etcd, one API server, and what an administrator does to them. */
import { writeFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { LabError } from "../../errors.ts";
import { type Endpoint, expectOf, type Reach, type Reply, send } from "../admin-client.ts";
import { type Certificates, type ClientSubject, type KeyPair, makeCertificates } from "../certificates.ts";
import {
  API_SERVICE,
  apiServerCommand,
  ETCD_CLIENT,
  etcdCommand,
  FILES,
  type Place,
  type Ports,
} from "./command-lines.ts";
import type { Program, StartProgram } from "./program.ts";
import { newSigningKey, signToken, type TokenClaims } from "./tokens.ts";

export interface KubernetesOptions {
  /** Paths of the programs. */
  readonly programs: { readonly apiServer: string; readonly etcd: string };
  /** For certificates, data and keys; made when it is missing, and empty before. */
  readonly folder: string;
  /** Address that both listen on. */
  readonly address: string;
  /** @default the usual ones: 6443, 2379, 2380 */
  readonly ports?: Ports | undefined;
  /** Client certificates to make, beside the administrator's. @default none */
  readonly clients?: readonly ClientSubject[] | undefined;
  /** More flags of kube-apiserver. @default none */
  readonly flags?: readonly string[] | undefined;
  readonly start: StartProgram;
  /** How this process reaches a port of the address. @default by TCP, at the address itself */
  readonly reach?: Reach | undefined;
  /** Ends the start. */
  readonly signal?: AbortSignal | undefined;
}

export interface Kubernetes {
  /** `https://ADDRESS:PORT` */
  readonly url: string;
  /** Of the API server, in PEM. */
  readonly ca: string;
  /** Client certificates by user name; `admin` is always there, of system:masters. */
  readonly clients: Readonly<Record<string, KeyPair>>;
  /** The running programs, or those that ran last. */
  readonly apiServer: Program;
  readonly etcd: Program;
  /** Sends a request as administrator, and gives the answer whatever its status. */
  send(method: string, path: string, body?: unknown, contentType?: string): Promise<Reply>;
  /** As `send`, for what has to succeed. @throws LabError `command` with the server's message */
  expect(method: string, path: string, body?: unknown, contentType?: string): Promise<unknown>;
  /**
   * Starts what does not run, as it was: the API server, and etcd before it. Resolves when it is ready.
   * @throws LabError `process` with the last words of what ended instead
   */
  start(signal?: AbortSignal): Promise<void>;
  /** Ends the API server as an upgrade does (SIGTERM), killing it after 5 s. Idempotent. */
  stop(): Promise<void>;
  /** Ends the API server as a crash does (SIGKILL). Idempotent. */
  kill(): Promise<void>;
  /** The API server stops answering while its connections stay. Gives the function that heals it. */
  freeze(): () => void;
  /**
   * Etcd forgets every revision so far. The API server goes on serving watches from its own memory; only after a restart are old
   * versions gone for its clients too. @returns the revision
   */
  compact(): Promise<number>;
  /** Another API server on the same etcd, at another port: what changes while those who know the first one cannot reach it. */
  startAnother(port: number, signal?: AbortSignal): Promise<AnotherServer>;
  /** A token of a service account. */
  signToken(claims: TokenClaims): string;
  /** Ends both as a power cut does. Idempotent. What is in the folder stays, and `start` goes on from it. */
  close(): Promise<void>;
}

export interface AnotherServer {
  /** As `Kubernetes.expect`. */
  expect(method: string, path: string, body?: unknown, contentType?: string): Promise<unknown>;
  /** Kills it. Idempotent. */
  close(): Promise<void>;
}

const USUAL_PORTS: Ports = { api: 6443, etcd: 2379, etcdPeer: 2380 };

const ADMIN = "admin";

/** Milliseconds until the first answer. Etcd takes 0.3 s and the API server 3 s alone on two cores; an emulated or crowded machine ten times that. */
const START_LIMIT = 90_000;

/** Milliseconds between two looks whether it is ready. */
const LOOK_INTERVAL = 50;

/** Starts both and resolves when the API server is ready. What was started is ended when it fails. */
export async function startKubernetes(options: KubernetesOptions): Promise<Kubernetes> {
  const { folder, address } = options;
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

  const place = { folder, address, ports: options.ports ?? USUAL_PORTS };
  const cluster = new Cluster({ options, place, certificates, etcdCertificates, signingKey });
  try {
    await cluster.start(options.signal);
  } catch (error) {
    await cluster.close();
    throw error;
  }
  return cluster;
}

interface Parts {
  readonly options: KubernetesOptions;
  readonly place: Place;
  readonly certificates: Certificates;
  readonly etcdCertificates: Certificates;
  readonly signingKey: string;
}

class Cluster implements Kubernetes {
  readonly url: string;
  readonly #parts: Parts;
  readonly #api: Endpoint;
  readonly #gateway: Endpoint;
  readonly #reach: Reach;
  #etcd: Program | undefined;
  #apiServer: Program | undefined;

  constructor(parts: Parts) {
    const { place, certificates, etcdCertificates, options } = parts;
    const { api, etcd } = place.ports;
    const reach = options.reach ?? ((port) => ({ host: place.address, port }));
    this.#parts = parts;
    this.#reach = reach;
    this.url = `https://${place.address}:${api}`;
    this.#api = { target: reach(api), ca: certificates.ca, ...keyOf(certificates, ADMIN) };
    this.#gateway = { target: reach(etcd), ca: etcdCertificates.ca, ...keyOf(etcdCertificates, ETCD_CLIENT) };
  }

  get ca(): string {
    return this.#parts.certificates.ca;
  }

  get clients(): Readonly<Record<string, KeyPair>> {
    return this.#parts.certificates.clients;
  }

  get etcd(): Program {
    return started("etcd", this.#etcd);
  }

  get apiServer(): Program {
    return started("kube-apiserver", this.#apiServer);
  }

  async start(signal?: AbortSignal): Promise<void> {
    const { options, place } = this.#parts;
    const { programs } = options;
    if (!this.#etcd?.running) {
      this.#etcd = await options.start("etcd", etcdCommand(programs.etcd, place));
      await until("etcd", this.#etcd, () => send(this.#gateway, "GET", "/health"), signal);
    }
    if (!this.#apiServer?.running) {
      const command = apiServerCommand(programs.apiServer, place, options.flags ?? []);
      this.#apiServer = await options.start("kube-apiserver", command);
      await until("kube-apiserver", this.#apiServer, () => this.send("GET", "/readyz"), signal);
    }
  }

  async startAnother(port: number, signal?: AbortSignal): Promise<AnotherServer> {
    const { options, place } = this.#parts;
    const elsewhere = { ...place, ports: { ...place.ports, api: port } };
    const endpoint = { ...this.#api, target: this.#reach(port) };
    const command = apiServerCommand(options.programs.apiServer, elsewhere, options.flags ?? []);
    const program = await options.start(`kube-apiserver-${port}`, command);
    await until("another kube-apiserver", program, () => send(endpoint, "GET", "/readyz"), signal);
    return {
      expect: (...request) => expectOf(endpoint, ...request),
      close: () => program.kill(),
    };
  }

  send(method: string, path: string, body?: unknown, contentType?: string): Promise<Reply> {
    return send(this.#api, method, path, body, contentType);
  }

  expect(method: string, path: string, body?: unknown, contentType?: string): Promise<unknown> {
    return expectOf(this.#api, method, path, body, contentType);
  }

  async stop(): Promise<void> {
    await this.#apiServer?.stop();
  }

  async kill(): Promise<void> {
    await this.#apiServer?.kill();
  }

  freeze(): () => void {
    const program = this.apiServer;
    program.signal("SIGSTOP");
    return () => program.signal("SIGCONT");
  }

  async compact(): Promise<number> {
    const key = Buffer.from("any").toString("base64");
    const { header } = (await this.#ask("range", { key })) as { header: { revision: string } };
    await this.#ask("compaction", { revision: header.revision, physical: true });
    return Number(header.revision);
  }

  signToken(claims: TokenClaims): string {
    return signToken(this.#parts.signingKey, claims);
  }

  async close(): Promise<void> {
    await this.#apiServer?.kill();
    await this.#etcd?.kill();
  }

  #ask(call: string, body: object): Promise<unknown> {
    return expectOf(this.#gateway, "POST", `/v3/kv/${call}`, body);
  }
}

/** Asks until the answer is 200. @throws LabError `process` when the program ends, or takes too long */
async function until(
  name: string,
  program: Program,
  ask: () => Promise<Reply>,
  signal: AbortSignal | undefined,
): Promise<void> {
  const deadline = Date.now() + START_LIMIT;
  for (;;) {
    const answer = await ask().catch((error: unknown) => error);
    if ((answer as Partial<Reply>).status === 200) return;
    if (!program.running || Date.now() > deadline) {
      const said = answer instanceof Error ? answer.message : JSON.stringify(answer);
      const reason = program.running ? `not ready after ${START_LIMIT} ms (${said})` : "it ended";
      throw new LabError("process", `cannot start ${name}: ${reason}\n${program.tail()}`);
    }
    await sleep(LOOK_INTERVAL, undefined, { signal });
  }
}

function started(name: string, program: Program | undefined): Program {
  if (program === undefined) throw new LabError("process", `cannot look at ${name}: it was not started`);
  return program;
}

function keyOf(certificates: Certificates, name: string): KeyPair {
  const pair = certificates.clients[name];
  if (pair === undefined)
    throw new LabError("missing", `cannot find the certificate of ${name}: it was not made`);
  return pair;
}
