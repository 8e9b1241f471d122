import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import type { RawObject } from "../objects.ts";
import { NAMESPACES } from "../resources.ts";
import { createFakeListWatch } from "./fake-list-watch.test-kit.ts";
import { versionOf, WriteThroughCache } from "./write-through.ts";

const END_OF_LIST = { metadata: { name: "", annotations: { "k8s.io/initial-events-end": "true" } } };

describe("WriteThroughCache", () => {
  it("shows a write at once, and ignores the older events that the watch still delivers", async (t) => {
    const { cache, send, write, version, foreign } = await setUp(t);
    await write("2");
    await write("3");
    send("ADDED", "2");
    assert.equal(version(), "3");
    send("MODIFIED", "3");
    assert.deepEqual([[...cache.values()].length, foreign], [1, []]);
    send("MODIFIED", "4");
    assert.deepEqual([version(), foreign], ["4", ["3>4"]]);
  });

  it("follows an object that is created, deleted and created again before any event", async (t) => {
    const { send, write, version, foreign } = await setUp(t);
    await write("2");
    await write(undefined);
    send("ADDED", "2");
    assert.equal(version(), "");
    await write("4");
    send("DELETED", "3");
    assert.equal(version(), "4");
    send("ADDED", "4");
    assert.deepEqual(foreign, []);
  });

  it("shows a deleted object again if a finalizer holds it", async (t) => {
    const { send, write, version } = await setUp(t);
    send("ADDED", "2");
    await write(undefined);
    send("MODIFIED", "3");
    assert.equal(version(), "3");
  });

  it("discards a response that arrives after the watch has shown the object's deletion", async (t) => {
    const { cache, send, version } = await setUp(t);
    await cache.write("x", async () => {
      send("ADDED", "2");
      send("DELETED", "3");
      return objectAt("2");
    });
    assert.equal(version(), "");
  });

  it("discards a response that arrives after a list has passed its version", async (t) => {
    const { cache, clock, send, version } = await setUp(t);
    await cache.write("x", async () => {
      cache.reflector.relist();
      await clock.settle();
      send("BOOKMARK", "5");
      return objectAt("2");
    });
    assert.equal(version(), "");
  });

  it("forgets a write that a new list does not contain", async (t) => {
    const { cache, clock, send, write, version, foreign } = await setUp(t);
    await write("2");
    cache.reflector.relist();
    await clock.settle();
    send("BOOKMARK", "5");
    assert.deepEqual([version(), foreign], ["", ["2>"]]);
  });
});

async function setUp(t: TestContext) {
  const [client, clock] = [createFakeListWatch(), createFakeClock()];
  /** The changes that were attributed to other clients, as `BEFORE>AFTER`. */
  const foreign: string[] = [];
  const cache = new WriteThroughCache<object, RawObject>({
    client,
    clock,
    resource: NAMESPACES,
    watchList: true,
    project: ({ metadata }) => ({ resourceVersion: metadata.resourceVersion }),
    onChange: (before, after, isOwn) => isOwn || foreign.push(`${versionOf(before)}>${versionOf(after)}`),
  });
  const send = (type: "ADDED" | "MODIFIED" | "DELETED" | "BOOKMARK", version: string) =>
    client.watches.at(-1)?.send(type, type === "BOOKMARK" ? END_OF_LIST : "x", version);
  cache.reflector.start();
  t.after(() => cache.reflector.stop());
  await clock.settle();
  send("BOOKMARK", "1");
  const write = (version: string | undefined) =>
    cache.write("x", async () => (version === undefined ? undefined : objectAt(version)));
  return { cache, clock, send, write, foreign, version: () => versionOf(cache.get("x")) };
}

function objectAt(resourceVersion: string): RawObject {
  return { metadata: { name: "x", resourceVersion } };
}
