/** The fixture for one group of contract tests: a server, a client, and unique names and labels. */
import { randomBytes } from "node:crypto";
import { PEER_CRD } from "../../../../src/api/index.ts";
import {
  type ClusterConfig,
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  isConflict,
  isNotFound,
  type KubeClient,
  type KubeObject,
  NODES,
  PEERS,
  type RawObject,
  type Resource,
} from "../../../../src/kube/index.ts";
import type { ServerUnderTest } from "./suite.ts";

const LABEL = "kilomesh.io/contract";

export interface Fixture {
  readonly server: ServerUnderTest;
  readonly client: KubeClient;
  /** Selects the objects of this group. */
  readonly labelSelector: string;
  /** Returns a name unique to this group, such as `contract-1f2e3d-a`. */
  name(suffix: string): string;
  /** Returns metadata with a unique name and the group's label. */
  metadata(suffix: string): { name: string; labels: Record<string, string> };
  createNodes(...suffixes: string[]): Promise<RawObject[]>;
  /** Creates an object that `close` deletes. */
  create<T extends KubeObject>(resource: Resource<T>, object: T): Promise<T>;
  /** Creates a client with other credentials, which `close` closes. */
  connect(config: Partial<ClusterConfig>): KubeClient;
  close(): Promise<void>;
}

/** Opens a server and installs the Peer CRD. */
export async function openFixture(open: () => Promise<ServerUnderTest>): Promise<Fixture> {
  const server = await open();
  const run = randomBytes(3).toString("hex");
  const clients: KubeClient[] = [];
  const cleanups: (() => Promise<void>)[] = [];

  const connect = (config: Partial<ClusterConfig>) => {
    const client = createKubeClient({ config: { ...server.config, ...config } });
    clients.push(client);
    return client;
  };
  const client = connect({});
  await installPeerCrd(client);

  const name = (suffix: string) => `contract-${run}-${suffix}`;
  const metadata = (suffix: string) => ({ name: name(suffix), labels: { [LABEL]: run } });
  const create = async <T extends KubeObject>(resource: Resource<T>, object: T): Promise<T> => {
    const { namespace, name: objectName } = object.metadata;
    cleanups.push(() => client.delete(resource, objectName, { namespace }).catch(ignoreNotFound));
    return await client.create(resource, object);
  };
  return {
    server,
    client,
    labelSelector: `${LABEL}=${run}`,
    name,
    metadata,
    create,
    createNodes: (...suffixes) =>
      Promise.all(suffixes.map((suffix) => create(NODES, { metadata: metadata(suffix) }))),
    connect,
    async close() {
      for (const remove of cleanups.splice(0)) await remove();
      for (const each of clients) each.close();
      await server.close();
    },
  };
}

/** Returns a valid Peer spec. */
export function peerSpec(publicKey = "dGhpcyBpcyAzMiBieXRlcyBmb3IgYSBwdWJsaWMga2U="): {
  allowedIPs: string[];
  publicKey: string;
} {
  return { allowedIPs: ["10.5.0.1/32"], publicKey };
}

/** Polls until the condition holds. On timeout, rejects with an error that names `what`. */
export async function eventually(
  what: string,
  condition: () => boolean,
  milliseconds = 10_000,
): Promise<void> {
  const end = Date.now() + milliseconds;
  while (!condition()) {
    if (Date.now() > end) throw new Error(`timed out after ${milliseconds} ms waiting for: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

async function installPeerCrd(client: KubeClient): Promise<void> {
  try {
    await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
  } catch (error) {
    if (!isConflict(error)) throw error;
  }
  await waitForPeerCrd(client, 20_000);
}

/** A server starts serving a custom resource shortly after its CRD is created. */
async function waitForPeerCrd(client: KubeClient, milliseconds: number): Promise<void> {
  const end = Date.now() + milliseconds;
  for (;;) {
    try {
      await client.list(PEERS);
      return;
    } catch (error) {
      if (!isNotFound(error) || Date.now() > end) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

function ignoreNotFound(error: unknown): void {
  if (!isNotFound(error)) throw error;
}
