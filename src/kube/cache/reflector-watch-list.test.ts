import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { FakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { StatusError } from "../errors.ts";
import type { FakeWatch } from "./fake-list-watch.test-kit.ts";
import { createHarness, GONE, UNREACHABLE } from "./reflector.test-kit.ts";

describe("reflector with WatchList", () => {
  const END = { metadata: { name: "", annotations: { "k8s.io/initial-events-end": "true" } } };

  it("receives the initial list and later changes on one stream", async () => {
    const { fake, log, reflector, settle } = createHarness({ watchList: true });
    reflector.start();
    await settle();
    const watch = fake.watches[0];
    assert.equal(watch?.options.initialEvents, true);
    assert.equal(watch?.options.resourceVersion, undefined);
    watch?.open();
    watch?.send("ADDED", "a", "3");
    watch?.send("ADDED", "b", "5");
    assert.equal(reflector.synced, false);
    assert.equal(reflector.live, false);
    watch?.send("BOOKMARK", END, "9");
    assert.deepEqual([reflector.synced, reflector.live], [true, true]);
    watch?.send("DELETED", "a", "10");
    assert.deepEqual(log, ["+a", "+b", "synced", "-a"]);
    assert.equal(fake.lists.length, 0);
    await reflector.stop();
  });

  it("detects deletions with a second WatchList after a 410", async () => {
    const { clock, fake, log, reflector, settle } = createHarness({ watchList: true });
    reflector.start();
    await settle();
    fake.watches[0]?.send("ADDED", "a", "3");
    fake.watches[0]?.send("BOOKMARK", END, "9");
    fake.watches[0]?.fail(GONE);
    await clock.advance(800);
    assert.equal(fake.watches[1]?.options.initialEvents, true);
    fake.watches[1]?.send("ADDED", "b", "20");
    assert.deepEqual(log, ["+a", "synced", "+b"]);
    fake.watches[1]?.send("BOOKMARK", END, "21");
    assert.deepEqual(log, ["+a", "synced", "+b", "-a", "synced"]);
    await reflector.stop();
  });

  const event = { isWatchEvent: true };
  const unsupported: [string, (watch: FakeWatch, clock: FakeClock) => unknown][] = [
    [
      "rejects the request",
      (watch) => watch.fail(new StatusError(422, "Invalid", "sendInitialEvents is forbidden")),
    ],
    [
      "sends an ERROR event (etcd 3.4)",
      (watch) => watch.fail(new StatusError(500, "InternalError", "RequestWatchProgress is disabled", event)),
    ],
    ["sends an ordinary bookmark first", (watch) => watch.send("BOOKMARK", "", "4")],
    ["ends the stream", (watch) => watch.end()],
    ["never ends the list", (_watch, clock) => clock.advance(30_000)],
  ];
  for (const [name, refuse] of unsupported) {
    it(`permanently falls back to paged lists if the server ${name}`, async () => {
      const { clock, fake, log, reflector, settle, statuses } = createHarness({ watchList: true });
      reflector.start();
      await settle();
      fake.watches[0]?.open();
      fake.watches[0]?.send("ADDED", "a", "3");
      if (fake.watches[0] !== undefined) await refuse(fake.watches[0], clock);
      await settle();
      assert.ok(statuses.includes("no-watch-list"));
      fake.lists[0]?.respond(["b"], "9");
      await settle();
      assert.deepEqual(log, ["+a", "+b", "-a", "synced"]);
      assert.equal(fake.watches[1]?.options.initialEvents, undefined);
      fake.watches[1]?.fail(GONE);
      await clock.advance(800);
      assert.equal(fake.lists.length, 2);
      await reflector.stop();
    });
  }

  it("does not fall back after overload, rejected credentials or an outage", async () => {
    const { clock, fake, reflector, settle } = createHarness({ watchList: true });
    reflector.start();
    await settle();
    for (const error of [
      new StatusError(429, "TooManyRequests", "x"),
      new StatusError(401, "Unauthorized", "x"),
      UNREACHABLE,
    ]) {
      fake.watches.at(-1)?.fail(error);
      await clock.advance(1);
      assert.equal(fake.watches.at(-1)?.options.initialEvents, true);
    }
    assert.equal(fake.watches.length, 4);
    assert.equal(fake.lists.length, 0);
    await reflector.stop();
  });

  it("waits for a slow initial list as long as it makes progress", async () => {
    const { clock, fake, log, reflector, settle } = createHarness({ watchList: true });
    reflector.start();
    await settle();
    for (const name of ["a", "b", "c", "d"]) {
      await clock.advance(20_000);
      fake.watches[0]?.send("ADDED", name, "3");
    }
    fake.watches[0]?.send("BOOKMARK", END, "9");
    assert.deepEqual(log, ["+a", "+b", "+c", "+d", "synced"]);
    await clock.advance(100_000);
    assert.equal(reflector.live, true);
    await reflector.stop();
    assert.deepEqual(clock.waiting, []);
  });
});
