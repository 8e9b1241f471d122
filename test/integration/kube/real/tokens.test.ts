/** Expiry and rotation of a pod's mounted service account token. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createKubeClient,
  createReflector,
  type KubeClient,
  loadClusterConfig,
  NODES,
  StatusError,
} from "../../../../src/kube/index.ts";
import { eventually } from "../contract/fixture.ts";
import { NodeReaders } from "./node-readers.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createNodes } from "./tracked-reflector.ts";

/** The API server accepts a token for this many seconds after expiry, to allow for clock skew. */
const LEEWAY = 60;

/** The token lasts 10 s and its authentication is cached for 10 s. Doubled for a busy machine. */
const AUTH_CACHE_TIMEOUT_MS = 40_000;

describe("kube-apiserver: tokens", () => {
  let server: RealServer;
  let readers: NodeReaders;
  let admin: KubeClient;
  const files = new Map<string, string>();
  before(async () => {
    server = await startServer();
    readers = new NodeReaders(server);
    admin = createKubeClient({ config: configOf(server) });
    await createNodes(admin, ["a"]);
    await readers.issue();
  });
  after(async () => {
    admin?.close();
    await server?.close();
  });

  it("an expired token gets 401, and the next request uses the new token in the file", async () => {
    const pod = await podClient(await readers.sign(10 - LEEWAY));
    try {
      await pod.get(NODES, "a");
      const rejection = await waitUntilRejected(pod);
      assert.equal(rejection.status, 401);
      assert.match(
        rejection.message,
        /cannot get Node a: 401 .*this pod's service account is valid and has not expired/,
      );
      files.set("token", await readers.sign(600));
      await pod.get(NODES, "a");
    } finally {
      pod.close();
    }
  });

  it("a watch outlives its token; after a restart the reflector keeps its cache until a new token", async () => {
    const pod = await podClient(await readers.sign(10 - LEEWAY));
    const reflector = createReflector({ client: pod, resource: NODES, project: () => true });
    reflector.start();
    try {
      await eventually("live", () => reflector.live);
      await waitUntilRejected(pod);
      assert.ok(reflector.live, "the open watch ended when its token expired");
      await createNodes(admin, ["b"]);
      await eventually("a change after the token expired", () => reflector.items().has("b"));

      await server.cluster.kill();
      await server.cluster.start();
      await eventually("a 401", () => isUnauthorized(reflector.lastError));
      assert.equal(reflector.items().size, 2, "the cache is kept");
      await createNodes(admin, ["c"]);
      files.set("token", await readers.sign(600));
      await eventually("the Node created in the meantime", () => reflector.items().has("c"), 40_000);
      assert.ok(reflector.live);
    } finally {
      await reflector.stop();
      pod.close();
    }
  });

  /** Returns an in-cluster client that reads its mounted files from `files`. */
  async function podClient(token: string): Promise<KubeClient> {
    const { hostname, port } = new URL(server.cluster.url);
    files.set("token", token).set("ca.crt", server.cluster.ca).set("namespace", "default");
    const config = loadClusterConfig(
      {},
      {
        env: { KUBERNETES_SERVICE_HOST: hostname, KUBERNETES_SERVICE_PORT: port },
        readFile: (path) => files.get(path.slice(path.lastIndexOf("/") + 1)) ?? "",
      },
    );
    return createKubeClient({ config });
  }
});

async function waitUntilRejected(client: KubeClient): Promise<StatusError> {
  let rejection: unknown;
  let isInFlight = false;
  await eventually(
    "a rejected request",
    () => {
      if (!isInFlight && rejection === undefined) {
        isInFlight = true;
        client
          .get(NODES, "a")
          .catch((error: unknown) => {
            rejection = error;
          })
          .finally(() => {
            isInFlight = false;
          });
      }
      return rejection !== undefined;
    },
    AUTH_CACHE_TIMEOUT_MS,
  );
  assert.ok(rejection instanceof StatusError, String(rejection));
  return rejection;
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof StatusError && error.status === 401;
}
