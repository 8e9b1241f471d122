/** How etcd compaction affects lists and watches that resume from an old resource version. */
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
import { eventually } from "../contract/fixture.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { createNodes, setCounter } from "./tracked-reflector.ts";

describe("kube-apiserver: etcd compaction", () => {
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

  it("does not affect watches that the watch cache can still serve", async () => {
    const { resourceVersion } = await client.list(NODES);
    const open = watch(resourceVersion);
    await setCounter(client, "a", 1);
    await server.cluster.compact();
    await setCounter(client, "a", 2);
    const late = watch(resourceVersion);
    await eventually(
      "both changes on both watches",
      () => open.events.length === 2 && late.events.length === 2,
    );
    assert.equal(open.error, undefined);
    await Promise.all([open.stop(), late.stop()]);
  });

  it("a paginated list across a compaction either continues or fails with HTTP 410", async () => {
    const page = await client.listPage(NODES, { limit: 1 });
    await setCounter(client, "b", 1);
    await server.cluster.compact();
    const next = await client
      .listPage(NODES, { limit: 1, continue: page.continue })
      .catch((error: unknown) => error);
    if (next instanceof StatusError) assert.ok(isExpired(next) && !next.isWatchEvent, next.message);
    else assert.deepEqual(Object.keys(next as object).sort(), ["continue", "items", "resourceVersion"]);
    assert.ok(page.continue);
  });

  it("after a restart, a watch from a compacted version gets HTTP 200 and then a 410 ERROR event", async () => {
    const { resourceVersion } = await client.list(NODES);
    await setCounter(client, "c", 1);
    await server.cluster.compact();
    await server.cluster.kill();
    await server.cluster.start();
    const old = watch(resourceVersion);
    await eventually("the error", () => old.error !== undefined);
    assert.ok(isExpired(old.error), String(old.error));
    assert.ok((old.error as StatusError).isWatchEvent);
    assert.match(String(old.error), /too old resource version/);
    assert.equal(old.isOpen, true);
  });

  it("a watch from a future version is accepted and delivers nothing", async () => {
    const { resourceVersion } = await client.list(NODES);
    const future = watch(String(Number(resourceVersion) + 1_000));
    await eventually("the watch", () => future.isOpen);
    const seen = watch(resourceVersion);
    await setCounter(client, "a", 3);
    await eventually("the change on the current watch", () => seen.events.length === 1);
    assert.deepEqual(future.events, []);
    await Promise.all([future.stop(), seen.stop()]);
  });

  /** Starts a watch that records its events and its error. */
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
