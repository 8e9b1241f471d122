import assert from "node:assert/strict";
import type { IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { describe, it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { isExpired, ProtocolError, StatusError } from "../errors.ts";
import type { RawObject, WatchEvent } from "../objects.ts";
import { NODES } from "../resources.ts";
import { readWatch } from "./watch.ts";

describe("watch stream", () => {
  it("delivers events in order however they are chunked, and ends normally", async () => {
    const { body, events, done } = startWatch();
    const bytes = Buffer.from(
      line("ADDED", "ä") + line("MODIFIED", "ä") + line("BOOKMARK", "") + line("UNKNOWN_TYPE", "x"),
    );
    for (const byte of bytes) body.write(Buffer.of(byte));
    body.end();
    await done;
    assert.deepEqual(
      events.map((event) => `${event.type} ${event.object.metadata.name}`),
      ["ADDED ä", "MODIFIED ä", "BOOKMARK "],
    );
  });

  it("rejects with the Status of an ERROR event and delivers nothing after it", async () => {
    const { body, events, done } = startWatch();
    const status = {
      kind: "Status",
      code: 410,
      reason: "Expired",
      message: "too old resource version: 1 (9)",
    };
    body.write(`${JSON.stringify({ type: "ERROR", object: status })}\n${line("ADDED", "a")}`);
    const error = await failure(done);
    assert.ok(isExpired(error) && error instanceof StatusError && error.isWatchEvent);
    assert.match(error.message, /cannot watch nodes: 410 too old resource version/);
    assert.deepEqual(events, []);
  });

  it("rejects a malformed event without quoting it", async () => {
    for (const text of ["{hunter2\n", "7\n", '{"type":"ADDED","object":"hunter2"}\n']) {
      const { body, done } = startWatch();
      body.write(text);
      const error = await failure(done);
      assert.ok(error instanceof ProtocolError);
      assert.doesNotMatch(error.message, /hunter2/);
    }
  });

  it("rejects if the stream ends inside an event or the connection is lost", async () => {
    const unfinished = startWatch();
    unfinished.body.end('{"type":"ADDED"');
    assert.match(String(await failure(unfinished.done)), /inside an event/);
    const cut = startWatch();
    cut.body.destroy(new Error("ECONNRESET"));
    assert.match(String(await failure(cut.done)), /connection was lost/);
  });

  it("fails after 150 s of silence if it has had bookmarks, and otherwise ends normally", async () => {
    const bookmarked = startWatch();
    bookmarked.body.write(line("BOOKMARK", ""));
    await bookmarked.clock.settle();
    await bookmarked.clock.advance(149_000);
    bookmarked.body.write(line("ADDED", "a"));
    await bookmarked.clock.advance(149_000);
    bookmarked.clock.advance(2_000);
    assert.match(String(await failure(bookmarked.done)), /sent nothing for 150 s/);

    const quiet = startWatch();
    await quiet.clock.advance(149_000);
    quiet.clock.advance(2_000);
    await quiet.done;
    assert.deepEqual(quiet.clock.waiting, [], "no timer is left behind");

    const busy = startWatch();
    for (let quarter = 0; quarter < 3; quarter++) {
      await busy.clock.advance(100_000);
      busy.body.write(line("ADDED", "a"));
      await busy.clock.settle();
    }
    busy.clock.advance(31_000);
    assert.match(String(await failure(busy.done)), /did not end the watch after 300 s/);
  });

  it("rejects with the error that onEvent throws", async () => {
    const thrown = new Error("thrown");
    const { body, done } = startWatch(() => {
      throw thrown;
    });
    body.write(line("ADDED", "a") + line("ADDED", "b"));
    assert.equal(await failure(done), thrown);
    assert.ok(body.destroyed);
  });
});

function startWatch(onEvent?: (event: WatchEvent<RawObject>) => void) {
  const body = new PassThrough();
  const clock = createFakeClock();
  const events: WatchEvent<RawObject>[] = [];
  const done = readWatch(body as unknown as IncomingMessage, {
    operation: { verb: "watch", resource: NODES },
    source: "k",
    timeoutSeconds: 300,
    clock,
    onEvent: onEvent ?? ((event) => events.push(event)),
  });
  done.catch(() => {});
  return { body, clock, events, done };
}

function line(type: string, name: string): string {
  return `${JSON.stringify({ type, object: { metadata: { name, resourceVersion: "2" } } })}\n`;
}

function failure(done: Promise<void>): Promise<unknown> {
  return done.then(
    () => assert.fail("expected a rejection"),
    (error: unknown) => error,
  );
}
