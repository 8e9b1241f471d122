/** The API server is killed and started again in the middle of everything; etcd forgets, and is lost. */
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
import { eventually } from "../contract/kube/workplace.ts";
import { count, createNodes, deleteNodes, type Followed, follow } from "./followed.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

describe("kube-apiserver: killed, restarted, forgetful, restored", () => {
  let server: RealServer;
  let admin: KubeClient;
  const followed: Followed[] = [];
  before(async () => {
    server = await startServer();
    admin = createKubeClient({ config: configOf(server) });
  });
  afterEach(async () => {
    for (const { reflector } of followed.splice(0)) await reflector.stop();
    await deleteNodes(admin);
  });
  after(async () => {
    admin?.close();
    await server?.close();
  });

  it("killed between two pages of a list: the list is complete after its return", async () => {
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
    const one = begin(client, { pageSize: 5 });
    await eventually("a failure", () => one.reflector.lastError !== undefined);
    assert.equal(one.reflector.synced, false);
    await killed;
    await server.cluster.start();
    await one.agrees();
    assert.equal(one.reflector.items().size, 30);
  });

  it("killed twice in a stream of changes: no change is lost, and what was acknowledged is there", async () => {
    const nodes = names("stream", 8);
    await createNodes(admin, nodes);
    const pair = [begin(admin), begin(admin, { watchList: true })];
    for (const each of pair) await each.agrees();
    const stream = startStream(admin, nodes);
    for (let round = 0; round < 2; round++) {
      await sleep(400);
      await server.cluster.kill();
      await server.cluster.start();
    }
    await sleep(400);
    const { acknowledged, refused } = await stream.stop();
    assert.ok(acknowledged.size === nodes.length, `${acknowledged.size} nodes were written`);
    assert.ok(refused.length > 0, "no write met the dead server");
    for (const error of refused) assert.ok(error instanceof KubeError, String(error));
    for (const each of pair) {
      await each.agrees();
      for (const [name, value] of acknowledged)
        assert.ok(Number(each.reflector.items().get(name)) >= value, name);
    }
  });

  it("killed in the middle of patches: each is done or refused in words, and a refused one can be sent again", async () => {
    const nodes = names("patch", 20);
    await createNodes(admin, nodes);
    const patches = nodes.map((name) => count(admin, name, 1));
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
        await count(admin, name, 1);
      }
      const node = await admin.get(NODES, name);
      assert.equal(node.metadata.annotations?.["kilo.squat.ai/count"], "1");
    }
  });

  it("cut off while nodes come, change and go, etcd is compacted and the API server restarted: complete after it", async () => {
    await createNodes(admin, names("cut", 5));
    const [relay, client] = await relayed(server);
    const one = begin(client);
    try {
      await one.agrees();
      await relay.close();
      await eventually("not live", () => !one.reflector.live);
      await admin.delete(NODES, "cut-0");
      await createNodes(admin, ["cut-new"]);
      await count(admin, "cut-1", 7);
      await server.cluster.compact();
      await server.cluster.kill();
      await server.cluster.start();
      const again = await startRelay({ host: "127.0.0.1", port: relay.port }, targetOf(server));
      try {
        await one.agrees();
      } finally {
        await again.close();
      }
      assert.equal(one.reflector.items().get("cut-1"), "7");
      assert.ok(!one.reflector.items().has("cut-0"));
      assert.equal(one.statuses.filter((kind) => kind === "synced").length, 2);
    } finally {
      await one.reflector.stop();
      client.close();
    }
  });

  it("ended in order (SIGTERM), as in an upgrade: nothing is taken for removed, and one list at most is needed", async () => {
    await createNodes(admin, names("term", 3));
    const changes: string[] = [];
    const one = begin(admin, { onChange: ({ kind, name }) => changes.push(`${kind} ${name}`) });
    await one.agrees();
    changes.length = 0;
    await server.cluster.stop();
    await server.cluster.start();
    await count(admin, "term-1", 3);
    await one.agrees();
    assert.deepEqual(changes, ["changed term-1"]);
    // The new server's memory begins with its start: versions from before are too old for it, however new.
    assert.ok(one.statuses.filter((kind) => kind === "synced").length <= 2, one.statuses.join());
  });

  it("hung and healed: what was written meanwhile by nobody is nothing, what comes after it is seen", async () => {
    await createNodes(admin, names("hung", 2));
    const one = begin(admin);
    await one.agrees();
    const heal = server.cluster.freeze();
    try {
      await unanswered(() => admin.get(NODES, "hung-0", { signal: AbortSignal.timeout(1_000) }));
    } finally {
      heal();
    }
    await count(admin, "hung-0", 2);
    await one.agrees();
    assert.equal(one.reflector.items().get("hung-0"), "2");
  });

  it("etcd lost and begun anew at a lower version: the reflectors list again instead of waiting for the old version", async () => {
    await createNodes(admin, names("lost", 4));
    for (let value = 0; value < 200; value++) await count(admin, "lost-0", value);
    const pair = [begin(admin), begin(admin, { watchList: true })];
    for (const each of pair) await each.agrees();
    await server.startFromNothing();
    await createNodes(admin, ["found"]);
    for (const each of pair) {
      await each.agrees();
      assert.deepEqual([...each.reflector.items().keys()], ["found"]);
    }
  });

  function begin(client: ListWatch, options: Parameters<typeof follow>[2] = {}): Followed {
    const one = follow(client, admin, options);
    followed.push(one);
    return one;
  }
});

/** A request may still be answered by a thread that has not stopped yet; one of the next is not. */
async function unanswered(ask: () => Promise<unknown>): Promise<void> {
  for (let tries = 0; tries < 10; tries += 1) {
    const error: unknown = await ask().catch((reason: unknown) => reason);
    if (error instanceof Error && error.name === "TimeoutError") return;
  }
  throw new Error("a frozen server goes on answering");
}

function names(prefix: string, number: number): string[] {
  return Array.from({ length: number }, (_, index) => `${prefix}-${index}`);
}

function targetOf({ cluster }: RealServer): { host: string; port: number } {
  const { hostname, port } = new URL(cluster.url);
  return { host: hostname, port: Number(port) };
}

/** A client that reaches the server through a relay only. */
async function relayed(server: RealServer): Promise<[Relay, KubeClient]> {
  const relay = await startRelay({ host: "127.0.0.1", port: 0 }, targetOf(server));
  const config = { ...configOf(server), server: `https://127.0.0.1:${relay.port}` };
  return [relay, createKubeClient({ config })];
}

/** Writes rising numbers into all nodes without pause, whatever happens, until it is stopped. */
function startStream(client: KubeClient, nodes: readonly string[]) {
  const acknowledged = new Map<string, number>();
  const refused: unknown[] = [];
  let isOver = false;
  const write = async (name: string) => {
    for (let value = 1; !isOver; value++) {
      try {
        await count(client, name, value);
        acknowledged.set(name, value);
      } catch (error) {
        refused.push(error);
        await sleep(20);
      }
    }
  };
  const writers = nodes.map(write);
  return {
    async stop() {
      isOver = true;
      await Promise.all(writers);
      return { acknowledged, refused };
    },
  };
}
