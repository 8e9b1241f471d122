import assert from "node:assert/strict";
import { describe, it, type TestContext } from "node:test";
import { setImmediate as settle } from "node:timers/promises";
import {
  type Answer,
  applyEvent,
  followStream,
  type Get,
  repeatableQuery,
  type StreamEvent,
} from "./client.ts";

/** Requests that the test answers. */
function fakeServer() {
  const requests: { signal: AbortSignal; respond(body: BodyInit, status?: number): Promise<void> }[] = [];
  const get: Get = (_path, signal) =>
    new Promise((resolve) => {
      const respond = (body: BodyInit, status = 200) => {
        resolve(new Response(body, { status }));
        return settle();
      };
      requests.push({ signal, respond });
    });
  return { get, requests, latest: () => requests.at(-1) ?? assert.fail("no request") };
}

function following(t: TestContext) {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const server = fakeServer();
  const events: StreamEvent[] = [];
  const stop = followStream(server.get, (event) => events.push(event));
  async function accept() {
    const { signal, respond } = server.latest();
    const { readable, writable } = new TransformStream<Uint8Array>();
    const writer = writable.getWriter();
    signal.onabort = () => void writer.abort();
    await respond(readable);
    return (data: string | Uint8Array) => writer.write(Buffer.from(data)).then(() => settle());
  }
  async function wait(ms: number) {
    t.mock.timers.tick(ms);
    await settle();
  }
  return { ...server, events, stop, accept, wait };
}

describe("the dashboard's stream", () => {
  it("joins lines and characters that are split between chunks", async (t) => {
    const { events, accept } = following(t);
    const send = await accept();
    for (const byte of Buffer.from('{"now":1,"cluster":"é"}')) await send(Uint8Array.of(byte));
    await send('\n{"now":2}\n{"no');
    assert.deepEqual(events, ["connecting", { now: 1, cluster: "é" }, { now: 2 }]);
  });

  it("is lost after three missed heartbeats, and reconnects after ten", async (t) => {
    const { events, requests, accept, wait } = following(t);
    const send = await accept();
    await wait(5_999);
    await send('{"now":1}\n');
    await wait(5_999);
    assert.deepEqual(events, ["connecting", { now: 1 }]);
    await wait(1);
    assert.deepEqual([events.at(-1), requests.length], ["lost", 1]);
    await wait(14_000);
    await wait(1_000);
    await (await accept())('{"now":2}\n');
    assert.deepEqual([events.at(-1), requests.length], [{ now: 2 }, 2]);
  });

  it("retries after an error, garbage or the end of the stream, but not after a refusal", async (t) => {
    const { events, requests, latest, wait } = following(t);
    for (const [body, status] of [
      ["busy", 503],
      ["<html>\n", 200],
      ["", 200],
      ["no", 401],
    ] as const) {
      await latest().respond(body, status);
      await wait(1_000);
    }
    await wait(60_000);
    assert.deepEqual([events, requests.length], [["connecting", "lost", "lost", "lost", "refused"], 4]);
  });

  it("closes the connection when it is stopped", async (t) => {
    const { events, requests, latest, accept, stop, wait } = following(t);
    await accept();
    stop();
    await settle();
    await wait(60_000);
    assert.deepEqual([events, requests.length, latest().signal.aborted], [["connecting"], 1, true]);
  });

  it("keeps the sections that an update omits, and their age while it is lost", () => {
    const events: StreamEvent[] = [
      { now: 5, cluster: "a", doctor: { error: "x" } },
      { now: 7, doctor: {} },
      "lost",
    ];
    let state: Parameters<typeof applyEvent>[0] = { connection: "connecting", sections: {}, clockOffset: 0 };
    for (const event of events) state = applyEvent(state, event, 100);
    assert.deepEqual(state, {
      connection: "lost",
      sections: { cluster: "a", doctor: {} },
      updatedAt: 7,
      clockOffset: -93,
    });
  });
});

describe("the dashboard's queries", () => {
  it("repeat once after the running request, and drop an answer that arrives after they stop", async () => {
    const { get, requests, latest } = fakeServer();
    const answers: Answer<number>[] = [];
    const query = repeatableQuery<number>(get, "trace", (answer) => answers.push(answer));
    for (let count = 0; count < 3; count++) void query.run();
    assert.equal(requests.length, 1);
    await latest().respond("1");
    await latest().respond("There is no such node.\n", 404);
    assert.equal(requests.length, 2);
    void query.run();
    query.stop();
    await latest().respond("3");
    assert.deepEqual(answers, [{ value: 1 }, { error: "There is no such node." }]);
  });
});
