/** Events that stand, on a server in memory and a clock that the test moves. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createFakeClock } from "../runtime/fake-clock.test-kit.ts";
import { StatusError } from "./errors.ts";
import { createEventKeeper, type EventKeeper } from "./event-keeper.ts";
import { eventName, type WantedEvent } from "./event-text.ts";
import { AWAY, createMemoryServer, FORBIDDEN } from "./memory-server.test-kit.ts";
import type { EventObject } from "./objects.ts";
import { EVENTS } from "./resources.ts";

const MINUTE = 60_000;

function warning(name: string, message = "is bad", uid = "u1", reason = "PeerInvalid"): WantedEvent {
  return { object: { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name, uid }, reason, message };
}

function stage() {
  const clock = createFakeClock();
  const server = createMemoryServer(clock, 5);
  const failures: { message: string; retryInMs: number }[] = [];
  const keeper = (host = "a", mayWrite?: () => boolean): EventKeeper =>
    createEventKeeper({
      client: server.client(host),
      component: "kilomesh",
      host,
      clock,
      random: () => 0.5,
      mayWrite,
      onFailure: (error, retryInMs) => failures.push({ message: String(error), retryInMs }),
    });
  return {
    clock,
    server,
    failures,
    keeper,
    event: (wanted: WantedEvent) => server.object(EVENTS, eventName(wanted)),
    events: () => [...server.objects.values()] as EventObject[],
    writes: () => server.requests.filter((request) => !request.startsWith("list")).length,
  };
}

describe("keeping Events", () => {
  it("a warning becomes one Event that kubectl can read, and is not written again while it stands", async () => {
    const { clock, keeper, event, writes } = stage();
    const one = keeper();
    one.start();
    one.want([warning("lap")]);
    await clock.advance(10_000);
    const written = event(warning("lap"));
    assert.deepEqual(
      { ...written, metadata: { ...written?.metadata, resourceVersion: undefined } },
      {
        metadata: { name: eventName(warning("lap")), namespace: "default", resourceVersion: undefined },
        involvedObject: { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name: "lap", uid: "u1" },
        type: "Warning",
        reason: "PeerInvalid",
        message: "is bad",
        count: 1,
        firstTimestamp: written?.firstTimestamp,
        lastTimestamp: written?.firstTimestamp,
        source: { component: "kilomesh", host: "a" },
        reportingComponent: "kilomesh",
        reportingInstance: "a",
      },
    );
    assert.match(written?.firstTimestamp ?? "", /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ$/);
    for (let pass = 0; pass < 30; pass++) {
      one.want([warning("lap")]);
      await clock.advance(MINUTE);
    }
    assert.equal(writes(), 1);
    await one.stop();
  });

  it("one that stands for hours is never more than 45 minutes old, so the server's hour does not forget it", async () => {
    const { clock, keeper, event, events } = stage();
    const one = keeper();
    one.start();
    one.want([warning("lap")]);
    for (let minute = 0; minute < 300; minute++) {
      await clock.advance(MINUTE);
      const age = clock.now() - Date.parse(event(warning("lap"))?.lastTimestamp ?? "");
      assert.ok(age < 45 * MINUTE, `${age}`);
    }
    assert.equal(events().length, 1);
    assert.equal(event(warning("lap"))?.count, 8);
    await one.stop();
  });

  it("what is over is said so in the same Event; what comes back is counted there", async () => {
    const { clock, keeper, event, events } = stage();
    const one = keeper();
    one.start();
    one.want([warning("lap")]);
    await clock.advance(2 * MINUTE);
    one.want([]);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Normal");
    assert.equal(event(warning("lap"))?.message, "no longer: is bad");
    assert.equal(event(warning("lap"))?.count, 1);
    assert.equal(one.opensInMs, undefined);
    one.want([warning("lap")]);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Warning");
    assert.equal(event(warning("lap"))?.count, 2);
    assert.equal(events().length, 1);
    await one.stop();
  });

  it("a problem of less than 5 s gets no Event; one that comes and goes all the time stands, and is written once", async () => {
    const { clock, keeper, writes } = stage();
    const one = keeper();
    one.start();
    one.want([warning("short")]);
    assert.equal(one.opensInMs, 5_000);
    await clock.advance(4_000);
    assert.equal(one.opensInMs, 1_000);
    one.want([]);
    await clock.advance(MINUTE);
    assert.equal(writes(), 0);
    for (let turn = 0; turn < 60; turn++) {
      one.want([warning("flap")]);
      await clock.advance(7_000);
      one.want([]);
      await clock.advance(3_000);
    }
    assert.equal(writes(), 1);
    await one.stop();
  });

  it("a message that changes each pass is one Event, written once a minute", async () => {
    const { clock, keeper, events, writes } = stage();
    const one = keeper();
    one.start();
    for (let pass = 0; pass < 600; pass++) {
      one.want([warning("lap", `is bad in its ${pass}th way`)]);
      await clock.advance(1_000);
    }
    assert.equal(events().length, 1);
    assert.ok(writes() <= 11, `${writes()} writes in ten minutes`);
    await one.stop();
  });

  it("5,000 bad objects at once: 30 Events, then 30 a minute, 1,000 in all, and new ones go first", async () => {
    const { clock, keeper, events, writes } = stage();
    const one = keeper();
    one.start();
    const many = Array.from({ length: 5_000 }, (_, i) => warning(`p${String(i).padStart(4, "0")}`));
    one.want(many);
    await clock.advance(10_000);
    assert.ok(writes() >= 30 && writes() <= 35, `${writes()}`);
    await clock.advance(10 * MINUTE);
    assert.ok(writes() <= 340, `${writes()}`);
    await clock.advance(110 * MINUTE);
    assert.equal(events().length, 1_000);
    const ages = events().map(({ lastTimestamp }) => clock.now() - Date.parse(lastTimestamp ?? ""));
    assert.ok(Math.max(...ages) < 59 * MINUTE, `${Math.max(...ages) / MINUTE}`);
    one.want([warning("news"), ...many]);
    await clock.advance(10_000);
    assert.ok(events().some(({ involvedObject }) => involvedObject.name === "news"));
    await one.stop();
  });

  it("a warning that others push beyond the 1,000 is not said to be over while it stands", async () => {
    const { clock, keeper, event } = stage();
    const one = keeper();
    one.start();
    one.want([warning("lap")]);
    await clock.advance(10_000);
    const more = Array.from({ length: 1_000 }, (_, i) => warning(`p${i}`));
    one.want([...more, warning("lap")]);
    await clock.advance(45 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Warning");
    one.want(more);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Normal");
    await one.stop();
  });

  it("an object made anew under its name begins to count anew, in the same Event", async () => {
    const { clock, keeper, event, events } = stage();
    const one = keeper();
    one.start();
    one.want([warning("lap")]);
    await clock.advance(2 * MINUTE);
    const { firstTimestamp } = event(warning("lap")) ?? {};
    one.want([warning("lap", "is bad", "u2")]);
    await clock.advance(2 * MINUTE);
    assert.equal(events().length, 1);
    assert.equal(event(warning("lap"))?.count, 1);
    assert.equal(event(warning("lap"))?.involvedObject.uid, "u2");
    assert.notEqual(event(warning("lap"))?.firstTimestamp, firstTimestamp);
    await one.stop();
  });

  it("another keeper takes over: nothing is counted twice, what is over is seen, what expired is made again", async () => {
    const { clock, server, keeper, event, events, writes } = stage();
    const first = keeper("a");
    first.start();
    first.want([warning("x"), warning("y"), warning("z")]);
    await clock.advance(2 * MINUTE);
    await first.stop();
    server.remove(EVENTS, eventName(warning("z")));
    const before = writes();
    const second = keeper("b");
    second.want([warning("x"), warning("z")]);
    second.start();
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("x"))?.count, 1);
    assert.equal(event(warning("x"))?.source?.host, "a");
    assert.equal(event(warning("y"))?.type, "Normal", "what is over for more than a minute is said to be");
    assert.equal(event(warning("z"))?.type, "Warning");
    assert.equal(writes() - before, 2);
    assert.equal(events().length, 3);
    server.remove(EVENTS, eventName(warning("x")));
    await clock.advance(45 * MINUTE);
    assert.equal(
      event(warning("x"))?.count,
      1,
      "an Event that somebody deleted is made again at its refresh",
    );
    await second.stop();
  });

  it("an Event that exists though no list showed it is changed, not made", async () => {
    const { clock, server, keeper, event, failures } = stage();
    const one = keeper("a");
    one.start();
    await clock.advance(2_000);
    await create(clock, server.client("other"), warning("lap", "older"));
    one.want([warning("lap")]);
    await clock.advance(10_000);
    assert.equal(event(warning("lap"))?.message, "is bad");
    assert.deepEqual(failures, []);
    await one.stop();
  });

  it("the server is away: nothing piles up, and afterwards what is true then is written once", async () => {
    const { clock, server, keeper, events, writes } = stage();
    const one = keeper();
    one.start();
    await clock.advance(2_000);
    server.faults.set("a", AWAY);
    for (let minute = 0; minute < 60; minute++) {
      one.want([warning(`p${minute}`), warning("stands")]);
      await clock.advance(MINUTE);
    }
    server.faults.clear();
    const before = writes();
    await clock.advance(MINUTE);
    assert.equal(writes() - before, 2);
    assert.deepEqual(
      events()
        .map(({ involvedObject }) => involvedObject.name)
        .sort(),
      ["p59", "stands"],
    );
    await one.stop();
  });

  it("a server that does not answer is given up after 10 s and asked again", async () => {
    const { clock, server, keeper, events, failures } = stage();
    const one = keeper();
    server.faults.set("a", "hang");
    one.start();
    one.want([warning("lap")]);
    await clock.advance(30_000);
    assert.match(failures[0]?.message ?? "", /no answer of the API server/);
    server.faults.clear();
    await clock.advance(MINUTE);
    assert.equal(events().length, 1);
    await one.stop();
  });

  it("without permission it asks every 5 to 10 minutes", async () => {
    const { clock, server, keeper, failures } = stage();
    const one = keeper();
    server.faults.set("a", FORBIDDEN);
    one.start();
    one.want([warning("lap")]);
    await clock.advance(60 * MINUTE);
    assert.ok(server.requests.length >= 6 && server.requests.length <= 13, `${server.requests.length}`);
    assert.ok(failures.every(({ retryInMs }) => retryInMs >= 5 * MINUTE));
    await one.stop();
  });

  it("one Event that the server refuses keeps no other from being written, and is not tried each second", async () => {
    const { clock, server, keeper, events } = stage();
    const one = keeper();
    one.start();
    await clock.advance(2_000);
    let refused = 0;
    server.faults.set("a", (verb) => {
      if (verb !== "create" || refused > 0) return undefined;
      refused += 1;
      return new StatusError(422, "Invalid", "cannot create: 422");
    });
    one.want([warning("bad"), warning("good")]);
    await clock.advance(10 * MINUTE);
    assert.equal(refused, 1);
    assert.deepEqual(
      events().map(({ involvedObject }) => involvedObject.name),
      ["good"],
    );
    await one.stop();
  });

  it("who may not write any more does not", async () => {
    const { clock, keeper, writes } = stage();
    let may = false;
    const one = keeper("a", () => may);
    one.start();
    one.want([warning("lap")]);
    await clock.advance(MINUTE);
    assert.equal(writes(), 0);
    may = true;
    await clock.advance(2_000);
    assert.equal(writes(), 1);
    await one.stop();
  });
});

async function create(
  clock: ReturnType<typeof createFakeClock>,
  client: ReturnType<ReturnType<typeof createMemoryServer>["client"]>,
  wanted: WantedEvent,
): Promise<void> {
  const created = client.create(EVENTS, {
    metadata: { name: eventName(wanted), namespace: "default" },
    involvedObject: wanted.object,
    type: "Warning",
    reason: wanted.reason,
    message: wanted.message,
  });
  await clock.advance(1_000);
  await created;
}
