/** Reflectors and writes across API server crashes and restarts, etcd compaction and loss of etcd data. */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  createKubeClient,
  type KubeClient,
  KubeError,
  type ListWatch,
  NODES,
} from "../../../../src/kube/index.ts";
import { type Relay, startRelay } from "../../../../src/lab/network/relay/relay.ts";
import { eventually } from "../contract/fixture.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import {
  createNodes,
  deleteNodes,
  setCounter,
  type TrackedReflector,
  trackNodes,
} from "./tracked-reflector.ts";

describe("kube-apiserver: crashes, restarts and data loss", () => {
  let server: RealServer;
  let admin: KubeClient;
  const reflectors: TrackedReflector[] = [];
  before(async () => {
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
  });
  afterEach(async () => {
    for (const { reflector } of reflectors.splice(0)) await reflector.stop();
    await deleteNodes(admin);
  });
  after(async () => {
    admin?.close();
    await server?.close();
  });

  it("a reflector completes a list that a crash interrupted between two pages", async () => {
    await createNodes(admin, names("page", 30), { text: "x".repeat(20_000) });
    let pages = 0;
    let killed: Promise<void> | undefined;
    const client: ListWatch = {
      listPage(resource, options) {
        pages += 1;
        if (pages === 3) killed = server.cluster.kill();
        return admin.listPage(resource, options);
      },
      watch: (resource, options) => admin.watch(resource, options),
    };
    const tracked = track(client, { pageSize: 5 });
    await eventually("a failure", () => tracked.reflector.lastError !== undefined);
    assert.equal(tracked.reflector.synced, false);
    await killed;
    await server.cluster.start();
    await tracked.assertInSync();
    assert.equal(tracked.reflector.items().size, 30);
  });

  it("reflectors see every acknowledged write across two crashes", async () => {
    const nodes = names("stream", 8);
    await createNodes(admin, nodes);
    const pair = [track(admin), track(admin, { watchList: true })];
    for (const each of pair) await each.assertInSync();
    const stream = startStream(admin, nodes);
    for (let round = 0; round < 2; round++) {
      await sleep(400);
      await server.cluster.kill();
      await server.cluster.start();
    }
    await sleep(400);
    const { acknowledged, failures } = await stream.stop();
    assert.ok(acknowledged.size === nodes.length, `${acknowledged.size} nodes were written`);
    assert.ok(failures.length > 0, "no write was sent while the server was down");
    for (const error of failures) assert.ok(error instanceof KubeError, String(error));
    for (const each of pair) {
      await each.assertInSync();
      for (const [name, value] of acknowledged)
        assert.ok(Number(each.reflector.items().get(name)) >= value, name);
    }
  });

  it("a patch in flight during a crash succeeds, or fails with a KubeError and can be retried", async () => {
    const nodes = names("patch", 20);
    await createNodes(admin, nodes);
    const patches = nodes.map((name) => setCounter(admin, name, 1));
    const results = Promise.allSettled(patches);
    await Promise.race(patches);
    await server.cluster.kill();
    const settled = await results;
    await server.cluster.start();
    for (const [index, result] of settled.entries()) {
      const name = nodes[index] ?? "";
      if (result.status === "rejected") {
        assert.ok(result.reason instanceof KubeError, String(result.reason));
        assert.match(result.reason.message, /^cannot patch Node patch-\d+: /);
        await setCounter(admin, name, 1);
      }
      const node = await admin.get(NODES, name);
      assert.equal(node.metadata.annotations?.["kilo.squat.ai/count"], "1");
    }
  });

  it("a disconnected reflector catches up after changes, a compaction and a restart", async () => {
    await createNodes(admin, names("cut", 5));
    const [relay, client] = await relayed(server);
    const tracked = track(client);
    try {
      await tracked.assertInSync();
      await relay.close();
      await eventually("not live", () => !tracked.reflector.live);
      await admin.delete(NODES, "cut-0");
      await createNodes(admin, ["cut-new"]);
      await setCounter(admin, "cut-1", 7);
      await server.cluster.compact();
      await server.cluster.kill();
      await server.cluster.start();
      const again = await startRelay({ host: "127.0.0.1", port: relay.port }, targetOf(server));
      try {
        await tracked.assertInSync();
      } finally {
        await again.close();
      }
      assert.equal(tracked.reflector.items().get("cut-1"), "7");
      assert.ok(!tracked.reflector.items().has("cut-0"));
      assert.equal(tracked.statuses.filter((kind) => kind === "synced").length, 2);
    } finally {
      await tracked.reflector.stop();
      client.close();
    }
  });

  it("a graceful restart causes no false removals and at most one relist", async () => {
    await createNodes(admin, names("term", 3));
    const changes: string[] = [];
    const tracked = track(admin, { onChange: ({ kind, name }) => changes.push(`${kind} ${name}`) });
    await tracked.assertInSync();
    changes.length = 0;
    await server.cluster.stop();
    await server.cluster.start();
    await setCounter(admin, "term-1", 3);
    await tracked.assertInSync();
    assert.deepEqual(changes, ["changed term-1"]);
    // The watch cache starts empty, so even recent versions may have expired for the new process.
    assert.ok(tracked.statuses.filter((kind) => kind === "synced").length <= 2, tracked.statuses.join());
  });

  it("a reflector sees new changes after a frozen server resumes", async () => {
    await createNodes(admin, names("hung", 2));
    const tracked = track(admin);
    await tracked.assertInSync();
    const resume = server.cluster.freeze();
    try {
      await waitUntilUnresponsive(() => admin.get(NODES, "hung-0", { signal: AbortSignal.timeout(1_000) }));
    } finally {
      resume();
    }
    await setCounter(admin, "hung-0", 2);
    await tracked.assertInSync();
    assert.equal(tracked.reflector.items().get("hung-0"), "2");
  });

  it("reflectors relist when etcd is wiped and resource versions go backwards", async () => {
    await createNodes(admin, names("lost", 4));
    for (let value = 0; value < 200; value++) await setCounter(admin, "lost-0", value);
    const pair = [track(admin), track(admin, { watchList: true })];
    for (const each of pair) await each.assertInSync();
    await server.restartWithEmptyEtcd();
    await createNodes(admin, ["found"]);
    for (const each of pair) {
      await each.assertInSync();
      assert.deepEqual([...each.reflector.items().keys()], ["found"]);
    }
  });

  function track(client: ListWatch, options: Parameters<typeof trackNodes>[2] = {}): TrackedReflector {
    const tracked = trackNodes(client, admin, options);
    reflectors.push(tracked);
    return tracked;
  }
});

/** Retries until a request times out, because a thread that has not stopped yet may still respond. */
async function waitUntilUnresponsive(request: () => Promise<unknown>): Promise<void> {
  for (let tries = 0; tries < 10; tries += 1) {
    const error: unknown = await request().catch((reason: unknown) => reason);
    if (error instanceof Error && error.name === "TimeoutError") return;
  }
  throw new Error("the frozen server still responds");
}

function names(prefix: string, number: number): string[] {
  return Array.from({ length: number }, (_, index) => `${prefix}-${index}`);
}

function targetOf({ cluster }: RealServer): { host: string; port: number } {
  const { hostname, port } = new URL(cluster.url);
  return { host: hostname, port: Number(port) };
}

/** Returns a relay and a client that reaches the server only through it. */
async function relayed(server: RealServer): Promise<[Relay, KubeClient]> {
  const relay = await startRelay({ host: "127.0.0.1", port: 0 }, targetOf(server));
  const config = { ...configOf(server), server: `https://127.0.0.1:${relay.port}` };
  return [relay, createKubeClient({ config })];
}

/** Writes increasing counters to all Nodes until stopped, continuing after errors. */
function startStream(client: KubeClient, nodes: readonly string[]) {
  const acknowledged = new Map<string, number>();
  const failures: unknown[] = [];
  let isStopped = false;
  const write = async (name: string) => {
    for (let value = 1; !isStopped; value++) {
      try {
        await setCounter(client, name, value);
        acknowledged.set(name, value);
      } catch (error) {
        failures.push(error);
        await sleep(20);
      }
    }
  };
  const writers = nodes.map(write);
  return {
    async stop() {
      isStopped = true;
      await Promise.all(writers);
      return { acknowledged, failures };
    },
  };
}
