import assert from "node:assert/strict";
import { once } from "node:events";
import { PassThrough } from "node:stream";
import { describe, it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { HEARTBEAT_MS, type Sections, type Update } from "../api/index.ts";
import { UpdateStream } from "./stream.ts";

function setUp() {
  const clock = createFakeClock(0);
  const listeners = new Set<(sections: Partial<Sections>) => void>();
  const subscribe = (listener: (sections: Partial<Sections>) => void) => {
    listeners.add(listener);
    listener({ cluster: "a", status: {} });
    return () => listeners.delete(listener);
  };
  const stream = new UpdateStream({ subscribe }, clock);
  return {
    clock,
    listeners,
    publish(sections: Partial<Sections>) {
      for (const listener of listeners) listener(sections);
    },
    open() {
      const page = new PassThrough({ highWaterMark: 1000, encoding: "utf8" });
      stream.add(page);
      return page;
    },
    /** Everything that the page can read without time passing. */
    async read(page: PassThrough): Promise<Update[]> {
      let text = "";
      for (let part = page.read(); part !== null; part = page.read()) {
        text += part;
        await clock.settle();
      }
      return text.match(/.*\n/g)?.map((line) => JSON.parse(line)) ?? [];
    },
  };
}

describe("the dashboard's stream", () => {
  it("sends every section first, and then changes and heartbeats", async () => {
    const { clock, publish, open, read } = setUp();
    const page = open();
    publish({ cluster: "b\nc" });
    await clock.advance(HEARTBEAT_MS);
    assert.deepEqual(await read(page), [
      { now: 0, cluster: "a", status: {} },
      { now: 0, cluster: "b\nc" },
      { now: HEARTBEAT_MS },
    ]);
    assert.deepEqual(await read(open()), [{ now: HEARTBEAT_MS, cluster: "b\nc", status: {} }]);
  });

  it("serializes a section once for all pages", () => {
    const { publish, open } = setUp();
    let count = 0;
    open();
    open();
    publish({ status: { toJSON: () => ++count } as never });
    open();
    assert.equal(count, 1);
  });

  it("skips versions for a page that does not read, and delays no other", async () => {
    const { clock, publish, open, read } = setUp();
    const [stalled, other] = [open(), open()];
    for (let version = 1; version <= 20; version++) {
      publish({ status: { error: "x".repeat(5000), readAt: version } });
      if (version === 10) publish({ cluster: "b" });
      await clock.advance(HEARTBEAT_MS);
      assert.ok((await read(other)).some(({ status }) => status?.readAt === version));
    }
    assert.ok(stalled.writableLength < 6000);
    assert.deepEqual(
      (await read(stalled)).map(({ cluster, status }) => [cluster, status?.readAt]),
      [
        ["a", undefined],
        [undefined, 1],
        ["b", 20],
      ],
    );
  });

  it("is subscribed only while a page is open", async () => {
    const { clock, listeners, open, read } = setUp();
    assert.equal(listeners.size, 0);
    for (const page of [open(), open()]) {
      assert.equal(listeners.size, 1);
      await once(page.destroy(), "close");
    }
    assert.equal(listeners.size, 0);
    assert.deepEqual(clock.waiting, []);
    assert.deepEqual(await read(open()), [{ now: 0, cluster: "a", status: {} }]);
  });
});
