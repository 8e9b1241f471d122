/** Tokens that run out and are renewed under a running reflector, from files as every pod has them. */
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
import { eventually } from "../contract/kube/workplace.ts";
import { NodeReaders } from "./accounts.ts";
import { createNodes } from "./followed.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

/** The API server goes on taking a token for a minute after its end, as clocks differ. */
const LEEWAY = 60;

/** A token of 10 s, and it remembers for 10 s that one was good; twice that for a busy machine. */
const FORGET_MS = 40_000;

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

  it("a token of seconds is taken, and refused with 401 when it has run out; the next one in the file is taken at once", async () => {
    const pod = await podClient(await readers.sign(10 - LEEWAY));
    try {
      await pod.get(NODES, "a");
      const refusal = await eventuallyRefused(pod);
      assert.equal(refusal.status, 401);
      assert.match(
        refusal.message,
        /cannot get Node a: 401 .*this pod's service account is valid and not expired/,
      );
      files.set("token", await readers.sign(600));
      await pod.get(NODES, "a");
    } finally {
      pod.close();
    }
  });

  it("a reflector outlives its token: the watch goes on; after a restart it waits for the new token, keeps what it has, and goes on", async () => {
    const pod = await podClient(await readers.sign(10 - LEEWAY));
    const reflector = createReflector({ client: pod, resource: NODES, project: () => true });
    reflector.start();
    try {
      await eventually("live", () => reflector.live);
      await eventuallyRefused(pod);
      assert.ok(reflector.live, "an open watch ends with its token");
      await createNodes(admin, ["b"]);
      await eventually("a change after the token's end", () => reflector.items().has("b"));

      await server.cluster.kill();
      await server.cluster.start();
      await eventually("the refusal", () => isUnauthorized(reflector.lastError));
      assert.equal(reflector.items().size, 2, "what is known stays");
      await createNodes(admin, ["c"]);
      files.set("token", await readers.sign(600));
      await eventually("what came meanwhile", () => reflector.items().has("c"), 40_000);
      assert.ok(reflector.live);
    } finally {
      await reflector.stop();
      pod.close();
    }
  });

  /** A client as in a pod, whose mounted files are those of this test. */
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

async function eventuallyRefused(client: KubeClient): Promise<StatusError> {
  let refusal: unknown;
  let isAsking = false;
  await eventually(
    "a refusal",
    () => {
      if (!isAsking && refusal === undefined) {
        isAsking = true;
        client
          .get(NODES, "a")
          .catch((error: unknown) => {
            refusal = error;
          })
          .finally(() => {
            isAsking = false;
          });
      }
      return refusal !== undefined;
    },
    FORGET_MS,
  );
  assert.ok(refusal instanceof StatusError, String(refusal));
  return refusal;
}

function isUnauthorized(error: unknown): boolean {
  return error instanceof StatusError && error.status === 401;
}
