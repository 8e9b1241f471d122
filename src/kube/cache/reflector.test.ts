import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { StatusError } from "../errors.ts";
import { createHarness, GONE, sync, UNREACHABLE } from "./reflector.test-kit.ts";

describe("reflector", () => {
  it("lists in pages, then watches from the list's version with a random timeout", async () => {
    const { fake, log, reflector, settle } = createHarness({ pageSize: 2, random: () => 0.5 });
    reflector.start();
    await settle();
    assert.deepEqual(pick(fake.lists[0]?.options), { limit: 2, continue: undefined });
    fake.lists[0]?.respond(["a", "b"], "10", "token");
    await settle();
    assert.deepEqual(pick(fake.lists[1]?.options), { limit: 2, continue: "token" });
    assert.equal(reflector.synced, false);
    fake.lists[1]?.respond(["c"], "11");
    await settle();
    assert.equal(reflector.synced, true);
    assert.equal(reflector.live, false, "the watch is not accepted yet");
    assert.equal(reflector.listedAt, 0);

    const watch = fake.watches[0];
    assert.equal(watch?.options.resourceVersion, "10");
    assert.equal(watch?.options.timeoutSeconds, 450);
    watch?.open();
    assert.equal(reflector.live, true);
    watch?.send("ADDED", "d", "12");
    watch?.send("DELETED", "a", "13");
    assert.deepEqual(log, ["+a", "+b", "+c", "synced", "+d", "-a"]);
    assert.deepEqual([...reflector.items().keys()], ["b", "c", "d"]);
    await reflector.stop();
    assert.equal(reflector.live, false);
  });

  it("resumes an ended watch from the last event or bookmark, without a delay or a list", async () => {
    const { clock, fake, reflector, settle } = createHarness();
    await sync(fake, reflector, settle, ["a"]);
    fake.watches[0]?.open();
    fake.watches[0]?.send("MODIFIED", "a", "12");
    fake.watches[0]?.send("BOOKMARK", "", "40");
    await clock.advance(300_000);
    fake.watches[0]?.end();
    await settle();
    assert.equal(fake.watches.length, 2);
    assert.equal(fake.watches[1]?.options.resourceVersion, "40");
    assert.equal(fake.lists.length, 1);
    await reflector.stop();
  });

  it("backs off from a server that closes each watch immediately", async () => {
    const { clock, fake, reflector, settle } = createHarness({ random: () => 1 });
    await sync(fake, reflector, settle, ["a"]);
    for (let round = 0; round < 4; round++) {
      fake.watches.at(-1)?.open();
      fake.watches.at(-1)?.end();
      await settle();
      assert.equal(fake.watches.length, round + 1);
      await clock.advance(800 * 2 ** round);
    }
    assert.equal(fake.watches.length, 5);
    await reflector.stop();
  });

  for (const [name, hours] of [
    ["backs off after short watches even if the wall clock jumps forward", 1],
    ["does not back off after long watches even if the wall clock jumps back", -1],
  ] as const) {
    it(name, async () => {
      const { clock, fake, reflector, settle } = createHarness({ random: () => 1 });
      await sync(fake, reflector, settle, ["a"]);
      for (let round = 0; round < 3; round++) {
        fake.watches.at(-1)?.open();
        clock.set(hours * 3_600_000);
        if (hours < 0) await clock.advance(10_000);
        fake.watches.at(-1)?.end();
        await settle();
        if (hours > 0) await clock.advance(800 * 2 ** round - 1);
        assert.equal(fake.watches.length, hours > 0 ? round + 1 : round + 2);
        if (hours > 0) await clock.advance(1);
      }
      await reflector.stop();
    });
  }

  it("ignores an update that does not change the projection", async () => {
    const { fake, log, reflector, settle } = createHarness({
      project: (node) => ({ uid: node.metadata.uid }),
    });
    await sync(fake, reflector, settle, ["a"]);
    log.length = 0;
    fake.watches[0]?.send("MODIFIED", { metadata: { name: "a" }, status: { heartbeat: 1 } }, "20");
    fake.watches[0]?.send("MODIFIED", { metadata: { name: "a", uid: "u" } }, "21");
    assert.deepEqual(log, ["~a"]);
    await reflector.stop();
  });

  it("keys namespaced objects by namespace/name", async () => {
    const { fake, reflector, settle } = createHarness();
    const object = (namespace: string) => ({ metadata: { name: "x", namespace } });
    await sync(fake, reflector, settle, [object("n"), object("m")]);
    assert.deepEqual([...reflector.items().keys()], ["n/x", "m/x"]);
    await reflector.stop();
  });
});

describe("reflector relist", () => {
  for (const isOpen of [false, true]) {
    it(`reports missed deletions, additions and updates after a 410 ${isOpen ? "event" : "response"}`, async () => {
      const { clock, fake, log, reflector, settle } = createHarness({
        project: (node) => ({ uid: node.metadata.uid }),
      });
      await sync(fake, reflector, settle, ["a", "b", "c"]);
      log.length = 0;
      if (isOpen) fake.watches[0]?.open();
      fake.watches[0]?.fail(GONE);
      await clock.advance(800);
      assert.equal(fake.lists.length, 2);
      assert.deepEqual(
        [...reflector.items().keys()],
        ["a", "b", "c"],
        "nothing is removed before the list is complete",
      );
      fake.lists[1]?.respond([{ metadata: { name: "b", uid: "new" } }], "90", "more");
      await settle();
      assert.deepEqual(log, ["~b"]);
      fake.lists[2]?.respond(["c", "d"], "90");
      await settle();
      assert.deepEqual(log, ["~b", "+d", "-a", "synced"]);
      assert.equal(fake.watches[1]?.options.resourceVersion, "90");
      await reflector.stop();
    });
  }

  it("removes nothing while lists keep failing part-way", async () => {
    const { clock, fake, log, reflector, settle } = createHarness();
    await sync(fake, reflector, settle, ["a", "b"]);
    log.length = 0;
    fake.watches[0]?.fail(GONE);
    for (const error of [
      new StatusError(404, "NotFound", "no CRD"),
      new StatusError(403, "Forbidden", "no"),
      UNREACHABLE,
    ]) {
      await clock.advance(30_000);
      fake.lists.at(-1)?.respond(["b"], "50", "more");
      await settle();
      fake.lists.at(-1)?.fail(error);
      await settle();
      assert.equal(reflector.lastError, error);
    }
    assert.deepEqual(log, []);
    assert.deepEqual([...reflector.items().keys()], ["a", "b"]);
    assert.equal(reflector.listedAt, 0);
    await clock.advance(30_000);
    fake.lists.at(-1)?.respond([], "60");
    await settle();
    assert.deepEqual(log, ["-a", "-b", "synced"]);
    assert.equal(reflector.lastError, undefined);
    await reflector.stop();
  });

  it("restarts at once with larger pages if the list expires between pages", async () => {
    const { fake, log, reflector, settle } = createHarness({ pageSize: 2 });
    reflector.start();
    await settle();
    fake.lists[0]?.respond(["a", "b"], "10", "token");
    await settle();
    fake.lists[1]?.fail(GONE);
    await settle();
    assert.deepEqual(pick(fake.lists[2]?.options), { limit: 8, continue: undefined });
    fake.lists[2]?.respond(["b"], "20");
    await settle();
    assert.deepEqual(log, ["+a", "+b", "-a", "synced"]);
    await reflector.stop();
  });
});

describe("reflector recovery", () => {
  it("retries an unreachable server with backoff, then resumes the watch", async () => {
    const { clock, fake, reflector, retries, settle } = createHarness({ random: () => 1 });
    await sync(fake, reflector, settle, ["a"]);
    fake.watches[0]?.open();
    await clock.advance(60_000);
    fake.watches[0]?.fail(UNREACHABLE);
    await settle();
    assert.equal(reflector.live, false);
    for (const pause of [800, 1_600, 3_000, 3_000]) {
      await clock.advance(pause);
      fake.lists.at(-1)?.fail(UNREACHABLE);
      await settle();
    }
    assert.deepEqual(retries, [800, 1_600, 3_000, 3_000, 3_000]);
    await clock.advance(3_000);
    assert.equal(fake.lists.at(-1)?.options.limit, 1);
    fake.lists.at(-1)?.respond(["a"], "10");
    await settle();
    fake.watches.at(-1)?.open();
    assert.equal(reflector.live, true);
    assert.equal(fake.watches.at(-1)?.options.resourceVersion, "10");
    assert.equal(fake.watches.length, 2);
    assert.deepEqual([...reflector.items().keys()], ["a"]);
    await reflector.stop();
  });

  it("relists within a second if its version expired during a long outage", async () => {
    const { clock, fake, reflector, retries, settle } = createHarness({ random: () => 1 });
    await sync(fake, reflector, settle, ["a"]);
    fake.watches[0]?.open();
    await clock.advance(60_000);
    fake.watches[0]?.fail(UNREACHABLE);
    for (let attempt = 0; attempt < 20; attempt++) {
      await clock.advance(3_000);
      fake.lists.at(-1)?.fail(UNREACHABLE);
      await settle();
    }
    await clock.advance(3_000);
    fake.lists.at(-1)?.respond(["a"], "10");
    await settle();
    const listCount = fake.lists.length;
    fake.watches.at(-1)?.fail(GONE);
    await clock.advance(800);
    assert.equal(retries.at(-1), 800);
    assert.equal(fake.lists.length, listCount + 1);
    await reflector.stop();
  });

  it("relists if the server comes back with older data", async () => {
    const { clock, fake, log, reflector, settle } = createHarness({ random: () => 1 });
    await sync(fake, reflector, settle, ["a", "b"]);
    fake.watches[0]?.open();
    fake.watches[0]?.send("MODIFIED", "a", "1000");
    log.length = 0;
    fake.watches[0]?.fail(UNREACHABLE);
    await clock.advance(800);
    fake.lists.at(-1)?.respond(["a"], "999");
    await settle();
    assert.deepEqual(log, [], "the version probe is not a complete list");
    fake.lists.at(-1)?.respond(["a"], "999");
    await settle();
    assert.deepEqual(log, ["-b", "synced"]);
    assert.equal(fake.watches.at(-1)?.options.resourceVersion, "999");
    await reflector.stop();
  });

  it("renews short watches at once, and counts each as contact", async () => {
    const { clock, fake, reflector, settle } = createHarness({ watchSeconds: 20 });
    await sync(fake, reflector, settle, ["a"]);
    fake.watches[0]?.open();
    await clock.advance(20_000);
    fake.watches[0]?.end();
    await settle();
    fake.watches[1]?.open();
    assert.deepEqual(
      fake.watches.map(({ options }) => options.timeoutSeconds),
      [20, 20],
    );
    assert.deepEqual([reflector.lastContactAt, fake.lists.length], [clock.now(), 1]);
    await reflector.stop();
  });

  it("spreads the list after an expired watch, but no other retry", async () => {
    const options = { random: () => 1, relistSpreadMs: (objects: number) => objects * 5_000 };
    for (const [error, delay] of [
      [GONE, 10_800],
      [UNREACHABLE, 800],
    ] as const) {
      const { fake, reflector, retries, settle } = createHarness(options);
      await sync(fake, reflector, settle, ["a", "b"]);
      fake.watches[0]?.fail(error);
      await settle();
      assert.deepEqual(retries, [delay]);
      await reflector.stop();
    }
  });

  it("skips and reports an object whose projection throws, and keeps the others", async () => {
    const { fake, log, reflector, settle, statuses } = createHarness({
      project: (node) => {
        if (node.metadata.name === "bad") throw new Error("bad");
        return { uid: node.metadata.uid };
      },
    });
    await sync(fake, reflector, settle, ["a", "bad", "b"]);
    assert.deepEqual(log, ["+a", "+b", "synced"]);
    assert.ok(statuses.includes("left-out"));
    await reflector.stop();
  });

  it("has idempotent start and stop, and leaves no callback or timer after stop", async () => {
    const { clock, fake, log, reflector, settle } = createHarness();
    await reflector.stop();
    reflector.start();
    reflector.start();
    await settle();
    assert.equal(fake.lists.length, 1);
    const stopped = reflector.stop();
    fake.lists[0]?.respond(["a"], "1");
    await Promise.all([stopped, reflector.stop()]);
    await clock.advance(100_000);
    assert.deepEqual(log, []);
    assert.deepEqual(clock.waiting, []);
    reflector.start();
    await settle();
    assert.equal(fake.lists.length, 2);
    await reflector.stop();
  });

  it("relists at once on request, and removes only the missing objects", async () => {
    const { fake, log, reflector, retries, settle } = createHarness();
    await sync(fake, reflector, settle, ["a", "b"]);
    fake.watches[0]?.open();
    reflector.relist();
    await settle();
    assert.equal(fake.lists.length, 2);
    assert.deepEqual([...reflector.items().keys()], ["a", "b"]);
    fake.lists[1]?.respond(["a"], "20");
    await settle();
    assert.deepEqual(log, ["+a", "+b", "synced", "-b", "synced"]);
    assert.equal(fake.watches[1]?.options.resourceVersion, "20");
    assert.deepEqual([retries, reflector.lastError], [[], undefined]);
    await reflector.stop();
  });

  it("stops at once during a backoff", async () => {
    const { clock, fake, reflector, settle } = createHarness({ random: () => 1 });
    reflector.start();
    await settle();
    fake.lists[0]?.fail(UNREACHABLE);
    await settle();
    assert.equal(clock.waiting.length, 1);
    await reflector.stop();
    assert.deepEqual(clock.waiting, []);
  });
});

function pick(options: { limit?: number | undefined; continue?: string | undefined } | undefined) {
  return { limit: options?.limit, continue: options?.continue };
}
