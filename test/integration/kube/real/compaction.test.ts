/** What etcd's compaction does to those who want to go on from an old version, and in which form they are told. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createKubeClient,
  isExpired,
  type KubeClient,
  NODES,
  StatusError,
  type WatchEvent,
} from "../../../../src/kube/index.ts";
import { eventually } from "../contract/kube/workplace.ts";
import { count, createNodes } from "./followed.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";

describe("kube-apiserver: compaction of etcd", () => {
  let server: RealServer;
  let client: KubeClient;
  before(async () => {
    server = await startServer();
    client = createKubeClient({ config: configOf(server) });
    await createNodes(client, ["a", "b", "c"]);
  });
  after(async () => {
    client?.close();
    await server?.close();
  });

  it("alone it ends no watch and refuses none that the API server remembers", async () => {
    const { resourceVersion } = await client.list(NODES);
    const open = watch(resourceVersion);
    await count(client, "a", 1);
    await server.cluster.compact();
    await count(client, "a", 2);
    const late = watch(resourceVersion);
    await eventually("both changes in both", () => open.events.length === 2 && late.events.length === 2);
    assert.equal(open.error, undefined);
    await Promise.all([open.stop(), late.stop()]);
  });

  it("a list that was begun before it goes on, or is told with status 410", async () => {
    const page = await client.listPage(NODES, { limit: 1 });
    await count(client, "b", 1);
    await server.cluster.compact();
    const next = await client
      .listPage(NODES, { limit: 1, continue: page.continue })
      .catch((error: unknown) => error);
    if (next instanceof StatusError) assert.ok(isExpired(next) && !next.isWatchEvent, next.message);
    else assert.deepEqual(Object.keys(next as object).sort(), ["continue", "items", "resourceVersion"]);
    assert.ok(page.continue);
  });

  it("after a restart a watch from before it is accepted with 200, and told 410 by an ERROR event", async () => {
    const { resourceVersion } = await client.list(NODES);
    await count(client, "c", 1);
    await server.cluster.compact();
    await server.cluster.kill();
    await server.cluster.start();
    const old = watch(resourceVersion);
    await eventually("the refusal", () => old.error !== undefined);
    assert.ok(isExpired(old.error), String(old.error));
    assert.ok((old.error as StatusError).isWatchEvent);
    assert.match(String(old.error), /too old resource version/);
    assert.equal(old.isOpen, true);
  });

  it("a watch from a version that is not reached is accepted and silent: only a list tells", async () => {
    const { resourceVersion } = await client.list(NODES);
    const future = watch(String(Number(resourceVersion) + 1_000));
    await eventually("the watch", () => future.isOpen);
    const seen = watch(resourceVersion);
    await count(client, "a", 3);
    await eventually("the change where it is due", () => seen.events.length === 1);
    assert.deepEqual(future.events, []);
    await Promise.all([future.stop(), seen.stop()]);
  });

  /** A watch that remembers what it was told. */
  function watch(resourceVersion: string) {
    const abort = new AbortController();
    const events: WatchEvent<object>[] = [];
    const state = {
      events,
      isOpen: false,
      error: undefined as unknown,
      async stop() {
        abort.abort();
        await done;
      },
    };
    const done = client
      .watch(NODES, {
        resourceVersion,
        timeoutSeconds: 60,
        signal: abort.signal,
        onOpen: () => {
          state.isOpen = true;
        },
        onEvent: (event) => {
          if (event.type !== "BOOKMARK") events.push(event);
        },
      })
      .catch((error: unknown) => {
        if (!abort.signal.aborted) state.error = error;
      });
    return state;
  }
});
