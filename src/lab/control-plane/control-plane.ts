/** The control plane of a lab: an API server on its own host, credentials for people and nodes, and the cluster's first objects. */
import { writeFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { join } from "node:path";
import { LabError } from "../errors.ts";
import { KUBECONFIG, type LabHost } from "../hosts/host.ts";
import { generateKeyPair } from "../hosts/peers/wireguard-keys.ts";
import { DISK_FOLDERS } from "../network/namespace.ts";
import { type Relay, startRelay } from "../network/relay/relay.ts";
import type { Underlay } from "../network/underlay.ts";
import type { Folder } from "../state-folder.ts";
import type { ApiAdmin, ApiKind, ApiServer } from "./api-server.ts";
import { type ClientSubject, type KeyPair, makeCertificates } from "./certificates.ts";
import { startEmbedded } from "./fake/launch.ts";
import { AGENTS } from "./kg-permissions.ts";
import { type ApiObject, leaseObject, nodeObject, peerObject } from "./objects.ts";
import type { Permission } from "./rbac.ts";
import { startReal } from "./real/launch.ts";

export interface ControlPlaneOptions {
  readonly kind: ApiKind;
  readonly host: LabHost;
  /** Those of its cluster. */
  readonly hosts: readonly LabHost[];
  readonly underlay: Underlay;
  readonly state: Folder;
  readonly program: string;
  /** Who gets a certificate beside administrator and agents. @default nobody */
  readonly guests?: readonly ClientSubject[] | undefined;
  /** Ends the start. */
  readonly signal?: AbortSignal | undefined;
}

interface Parts {
  readonly kind: ApiKind;
  readonly api: ApiServer;
  readonly url: string;
  readonly kubeconfig: string;
  readonly relay: Relay;
  readonly peerKeys: ReadonlyMap<string, string>;
}

const NODES = "/api/v1/nodes";
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const PEERS = "/apis/kilo.squat.ai/v1alpha1/peers";

const ADMIN = "admin";

export class ControlPlane {
  /** The usual port of an API server. */
  static readonly PORT = 6443;

  readonly api: ApiServer;
  /** How hosts of the lab reach it. */
  readonly url: string;
  /** Kubeconfig with which people on the machine administer the lab's cluster. */
  readonly kubeconfig: string;
  readonly #kind: ApiKind;
  readonly #relay: Relay;
  readonly #peerKeys: ReadonlyMap<string, string>;

  private constructor(parts: Parts) {
    this.api = parts.api;
    this.url = parts.url;
    this.kubeconfig = parts.kubeconfig;
    this.#kind = parts.kind;
    this.#relay = parts.relay;
    this.#peerKeys = parts.peerKeys;
  }

  /** Starts the server, and makes the Node and Peer objects of all hosts. */
  static async start(options: ControlPlaneOptions): Promise<ControlPlane> {
    const { host, hosts, state, signal } = options;
    const address = host.placed.publicAddress ?? host.placed.publicAddress6;
    if (address === undefined)
      throw new LabError("scenario", `cannot start the API server on ${host.name}: no public address`);
    const nodes = hosts.filter((candidate) => candidate.placed.spec.role?.kind === "node");
    const api = await startServer(options, address, nodes.map(userOf));
    const peerKeys = await createObjects(api, hosts);
    signal?.throwIfAborted();
    // Last of what can fail: a relay that nobody closes would keep the lab's process.
    const relay = await startRelay({ host: "127.0.0.1", port: 0 }, { path: api.socketPath });
    const kubeconfig = state.write(
      "kubeconfig",
      kubeconfigText(`https://127.0.0.1:${relay.port}`, api.ca, clientKey(api, ADMIN)),
    );
    const url = `https://${isIPv6(address) ? `[${address}]` : address}:${ControlPlane.PORT}`;
    for (const node of nodes) {
      const text = kubeconfigText(url, api.ca, clientKey(api, userOf(node)));
      writeFileSync(diskPath(options.underlay, node.name, KUBECONFIG), text, { mode: 0o600 });
    }
    return new ControlPlane({ kind: options.kind, api, url, kubeconfig, relay, peerKeys });
  }

  /** Private key of an external peer of the scenario, in base64. */
  peerKey(name: string): string {
    const key = this.#peerKeys.get(name);
    if (key === undefined)
      throw new LabError("missing", `cannot find the key of peer ${name}: none in the scenario`);
    return key;
  }

  /** Kubeconfig of somebody who has a certificate, for use on hosts of the lab. @throws LabError `missing` */
  kubeconfigOf(user: string): string {
    return kubeconfigText(this.url, this.api.ca, clientKey(this.api, user));
  }

  /** All Nodes and Peers as one `kind: List`, as `kubectl get nodes,peers -o json` prints them. */
  async objects(): Promise<{ kind: "List"; apiVersion: "v1"; items: ApiObject[] }> {
    const lists = await Promise.all([
      this.#list(NODES, "v1", "Node"),
      this.#list(PEERS, "kilo.squat.ai/v1alpha1", "Peer"),
    ]);
    return { kind: "List", apiVersion: "v1", items: lists.flat() };
  }

  /** Merges a patch into a Node, e.g. annotations; null removes. */
  async patchNode(name: string, patch: unknown): Promise<void> {
    await this.api.expect("PATCH", `${NODES}/${name}`, patch, "application/merge-patch+json");
  }

  /** Gives permissions. The embedded API server has none: who has a certificate may do everything. */
  async grant(permissions: readonly Permission[]): Promise<void> {
    if (this.#kind === "embedded") return;
    for (const { path, object } of permissions) await this.api.expect("POST", path, object);
  }

  /** Renews the leases of nodes, as their kubelets would every 10 s; a lab by itself does not. */
  async renewLeases(nodes: readonly string[]): Promise<void> {
    const patch = { spec: { renewTime: microTime() } };
    for (const node of nodes)
      await this.api.expect("PATCH", `${LEASES}/${node}`, patch, "application/merge-patch+json");
  }

  /** Ends the way in from the machine; the server itself ends with its host. Idempotent. */
  close(): Promise<void> {
    return this.#relay.close();
  }

  async #list(path: string, apiVersion: string, kind: string): Promise<ApiObject[]> {
    const list = (await this.api.expect("GET", path)) as { items: ApiObject[] };
    return list.items.map((item) => ({ ...item, apiVersion, kind }));
  }
}

async function startServer(
  options: ControlPlaneOptions,
  address: string,
  agents: readonly string[],
): Promise<ApiServer> {
  const { kind, host, state, program, signal } = options;
  const clients = [
    { name: ADMIN, groups: ["system:masters"] },
    ...agents.map((name) => ({ name, groups: [AGENTS] })),
    ...(options.guests ?? []),
  ];
  const port = ControlPlane.PORT;
  if (kind === "real") return startReal({ host, address, port, clients, state, program, signal });
  const hosts = ["localhost", "127.0.0.1", address];
  const certificates = await makeCertificates(state.folder("pki"), { hosts, clients });
  return startEmbedded({ host, address, port, certificates, admin: ADMIN, state, program, signal });
}

async function createObjects(api: ApiAdmin, hosts: readonly LabHost[]): Promise<ReadonlyMap<string, string>> {
  const peerKeys = new Map<string, string>();
  for (const { placed } of hosts) {
    const role = placed.spec.role;
    if (role?.kind === "node") {
      await api.expect("POST", NODES, nodeObject(placed, role, new Date().toISOString()));
      await api.expect("POST", LEASES, leaseObject(placed.name, microTime()));
    }
    if (role?.kind === "peer") {
      const pair = generateKeyPair();
      peerKeys.set(placed.name, pair.privateKey);
      await api.expect("POST", PEERS, peerObject(placed.name, role, pair.publicKey));
    }
  }
  return peerKeys;
}

/** Now, as leases have it: RFC 3339 with six decimals (Kubernetes, MicroTime). */
function microTime(): string {
  return new Date().toISOString().replace("Z", "000Z");
}

/** An agent's user name: one for each node, so that the API server's log tells who asked. */
function userOf(node: LabHost): string {
  return `kg:${node.name}`;
}

function clientKey({ clients }: ApiServer, name: string): KeyPair {
  const pair = clients[name];
  if (pair === undefined)
    throw new LabError("missing", `cannot write a kubeconfig: no certificate of ${name}`);
  return pair;
}

/** Where a host's file lies on the machine. */
function diskPath(underlay: Underlay, host: string, path: string): string {
  const slash = path.lastIndexOf("/");
  const folder = DISK_FOLDERS[path.slice(0, slash)];
  if (folder === undefined)
    throw new LabError("missing", `cannot write ${path} of ${host}: it is on no disk`);
  return join(underlay.diskFolder(host, folder), path.slice(slash + 1));
}

function kubeconfigText(server: string, ca: string, client: KeyPair): string {
  const encode = (text: string): string => Buffer.from(text).toString("base64");
  const user = { "client-certificate-data": encode(client.cert), "client-key-data": encode(client.key) };
  const configuration = {
    apiVersion: "v1",
    kind: "Config",
    clusters: [{ name: "lab", cluster: { server, "certificate-authority-data": encode(ca) } }],
    users: [{ name: "lab", user }],
    contexts: [{ name: "lab", context: { cluster: "lab", user: "lab" } }],
    "current-context": "lab",
  };
  return `${JSON.stringify(configuration, undefined, 2)}\n`;
}
