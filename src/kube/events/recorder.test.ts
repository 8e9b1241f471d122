/** The Event recorder against an in-memory API server and a fake clock. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { StatusError } from "../errors.ts";
import { createMemoryServer, FORBIDDEN, UNREACHABLE } from "../memory-server.test-kit.ts";
import type { EventObject } from "../objects.ts";
import { EVENTS } from "../resources.ts";
import { createEventRecorder, type EventRecorder } from "./recorder.ts";
import { eventName, type ObjectWarning } from "./warning.ts";

const MINUTE = 60_000;

function warning(name: string, message = "is bad", uid = "u1", reason = "PeerInvalid"): ObjectWarning {
  return { object: { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", name, uid }, reason, message };
}

function createHarness() {
  const clock = createFakeClock();
  const server = createMemoryServer(clock, 5);
  const failures: { message: string; retryInMs: number }[] = [];
  const createRecorder = (host = "a", mayWrite?: () => boolean): EventRecorder =>
    createEventRecorder({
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
    recorder: createRecorder,
    event: (subject: ObjectWarning) => server.object(EVENTS, eventName(subject)),
    events: () => [...server.objects.values()] as EventObject[],
    writes: () => server.requests.filter((request) => !request.startsWith("list")).length,
  };
}

describe("Event recorder", () => {
  it("writes one Event for a warning and does not rewrite it while it is unchanged", async () => {
    const { clock, recorder: createRecorder, event, writes } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("lap")]);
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
    for (let round = 0; round < 30; round++) {
      recorder.setWarnings([warning("lap")]);
      await clock.advance(MINUTE);
    }
    assert.equal(writes(), 1);
    await recorder.stop();
  });

  it("refreshes a lasting warning before the server's one-hour TTL expires it", async () => {
    const { clock, recorder: createRecorder, event, events } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    for (let minute = 0; minute < 300; minute++) {
      await clock.advance(MINUTE);
      const age = clock.now() - Date.parse(event(warning("lap"))?.lastTimestamp ?? "");
      assert.ok(age < 45 * MINUTE, `${age}`);
    }
    assert.equal(events().length, 1);
    assert.equal(event(warning("lap"))?.count, 8);
    await recorder.stop();
  });

  it("marks a resolved warning as Normal, and counts a recurrence in the same Event", async () => {
    const { clock, recorder: createRecorder, event, events } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(2 * MINUTE);
    recorder.setWarnings([]);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Normal");
    assert.equal(event(warning("lap"))?.message, "no longer: is bad");
    assert.equal(event(warning("lap"))?.count, 1);
    assert.equal(recorder.dueInMs, undefined);
    recorder.setWarnings([warning("lap")]);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Warning");
    assert.equal(event(warning("lap"))?.count, 2);
    assert.equal(events().length, 1);
    await recorder.stop();
  });

  it("ignores a warning that lasts under 5 s, and writes a flapping one once", async () => {
    const { clock, recorder: createRecorder, writes } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("short")]);
    assert.equal(recorder.dueInMs, 5_000);
    await clock.advance(4_000);
    assert.equal(recorder.dueInMs, 1_000);
    recorder.setWarnings([]);
    await clock.advance(MINUTE);
    assert.equal(writes(), 0);
    for (let turn = 0; turn < 60; turn++) {
      recorder.setWarnings([warning("flap")]);
      await clock.advance(7_000);
      recorder.setWarnings([]);
      await clock.advance(3_000);
    }
    assert.equal(writes(), 1);
    await recorder.stop();
  });

  it("writes a constantly changing message once a minute, in one Event", async () => {
    const { clock, recorder: createRecorder, events, writes } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    for (let round = 0; round < 600; round++) {
      recorder.setWarnings([warning("lap", `is bad in its ${round}th way`)]);
      await clock.advance(1_000);
    }
    assert.equal(events().length, 1);
    assert.ok(writes() <= 11, `${writes()} writes in ten minutes`);
    await recorder.stop();
  });

  it("limits 5,000 warnings to a burst of 30, then 30 a minute and 1,000 Events, with new ones first", async () => {
    const { clock, recorder: createRecorder, events, writes } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    const many = Array.from({ length: 5_000 }, (_, i) => warning(`p${String(i).padStart(4, "0")}`));
    recorder.setWarnings(many);
    await clock.advance(10_000);
    assert.ok(writes() >= 30 && writes() <= 35, `${writes()}`);
    await clock.advance(10 * MINUTE);
    assert.ok(writes() <= 340, `${writes()}`);
    await clock.advance(110 * MINUTE);
    assert.equal(events().length, 1_000);
    const ages = events().map(({ lastTimestamp }) => clock.now() - Date.parse(lastTimestamp ?? ""));
    assert.ok(Math.max(...ages) < 59 * MINUTE, `${Math.max(...ages) / MINUTE}`);
    recorder.setWarnings([warning("latest"), ...many]);
    await clock.advance(10_000);
    assert.ok(events().some(({ involvedObject }) => involvedObject.name === "latest"));
    await recorder.stop();
  });

  it("does not resolve an active warning that others push beyond the limit of 1,000", async () => {
    const { clock, recorder: createRecorder, event } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(10_000);
    const more = Array.from({ length: 1_000 }, (_, i) => warning(`p${i}`));
    recorder.setWarnings([...more, warning("lap")]);
    await clock.advance(45 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Warning");
    recorder.setWarnings(more);
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("lap"))?.type, "Normal");
    await recorder.stop();
  });

  it("restarts the count in the same Event when the object is recreated", async () => {
    const { clock, recorder: createRecorder, event, events } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(2 * MINUTE);
    const { firstTimestamp } = event(warning("lap")) ?? {};
    recorder.setWarnings([warning("lap", "is bad", "u2")]);
    await clock.advance(2 * MINUTE);
    assert.equal(events().length, 1);
    assert.equal(event(warning("lap"))?.count, 1);
    assert.equal(event(warning("lap"))?.involvedObject.uid, "u2");
    assert.notEqual(event(warning("lap"))?.firstTimestamp, firstTimestamp);
    await recorder.stop();
  });

  it("adopts a previous recorder's Events: it keeps counts, resolves old warnings and recreates expired Events", async () => {
    const { clock, server, recorder: createRecorder, event, events, writes } = createHarness();
    const first = createRecorder("a");
    first.start();
    first.setWarnings([warning("x"), warning("y"), warning("z")]);
    await clock.advance(2 * MINUTE);
    await first.stop();
    server.remove(EVENTS, eventName(warning("z")));
    const before = writes();
    const second = createRecorder("b");
    second.setWarnings([warning("x"), warning("z")]);
    second.start();
    await clock.advance(2 * MINUTE);
    assert.equal(event(warning("x"))?.count, 1);
    assert.equal(event(warning("x"))?.source?.host, "a");
    assert.equal(event(warning("y"))?.type, "Normal", "a warning absent for over a minute is resolved");
    assert.equal(event(warning("z"))?.type, "Warning");
    assert.equal(writes() - before, 2);
    assert.equal(events().length, 3);
    server.remove(EVENTS, eventName(warning("x")));
    await clock.advance(45 * MINUTE);
    assert.equal(event(warning("x"))?.count, 1, "a deleted Event is recreated at its next refresh");
    await second.stop();
  });

  it("patches an Event that was created after the list", async () => {
    const { clock, server, recorder: createRecorder, event, failures } = createHarness();
    const recorder = createRecorder("a");
    recorder.start();
    await clock.advance(2_000);
    await create(clock, server.client("other"), warning("lap", "older"));
    recorder.setWarnings([warning("lap")]);
    await clock.advance(10_000);
    assert.equal(event(warning("lap"))?.message, "is bad");
    assert.deepEqual(failures, []);
    await recorder.stop();
  });

  it("builds no backlog during an outage, and then writes only the active warnings", async () => {
    const { clock, server, recorder: createRecorder, events, writes } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    await clock.advance(2_000);
    server.faults.set("a", UNREACHABLE);
    for (let minute = 0; minute < 60; minute++) {
      recorder.setWarnings([warning(`p${minute}`), warning("persistent")]);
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
      ["p59", "persistent"],
    );
    await recorder.stop();
  });

  it("times out after 10 s and retries", async () => {
    const { clock, server, recorder: createRecorder, events, failures } = createHarness();
    const recorder = createRecorder();
    server.faults.set("a", "hang");
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(30_000);
    assert.match(failures[0]?.message ?? "", /no response from the API server/);
    server.faults.clear();
    await clock.advance(MINUTE);
    assert.equal(events().length, 1);
    await recorder.stop();
  });

  it("retries every 5 to 10 minutes without permission", async () => {
    const { clock, server, recorder: createRecorder, failures } = createHarness();
    const recorder = createRecorder();
    server.faults.set("a", FORBIDDEN);
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(2 * MINUTE);
    assert.ok((failures[0]?.retryInMs ?? MINUTE) < 5_000, "a starting API server denies requests too");
    const early = server.requests.length;
    assert.ok(early <= 20, `${early}`);
    failures.length = 0;
    await clock.advance(60 * MINUTE);
    assert.equal(server.requests.length - early, failures.length);
    assert.ok(failures.length >= 6 && failures.length <= 13, `${failures.length}`);
    assert.ok(failures.every(({ retryInMs }) => retryInMs >= 5 * MINUTE));
    await recorder.stop();
  });

  it("skips an Event that the server rejects, and writes the others", async () => {
    const { clock, server, recorder: createRecorder, events } = createHarness();
    const recorder = createRecorder();
    recorder.start();
    await clock.advance(2_000);
    let markRejected = 0;
    server.faults.set("a", (verb) => {
      if (verb !== "create" || markRejected > 0) return undefined;
      markRejected += 1;
      return new StatusError(422, "Invalid", "cannot create: 422");
    });
    recorder.setWarnings([warning("bad"), warning("good")]);
    await clock.advance(10 * MINUTE);
    assert.equal(markRejected, 1);
    assert.deepEqual(
      events().map(({ involvedObject }) => involvedObject.name),
      ["good"],
    );
    await recorder.stop();
  });

  it("does not write while mayWrite returns false", async () => {
    const { clock, recorder: createRecorder, writes } = createHarness();
    let may = false;
    const recorder = createRecorder("a", () => may);
    recorder.start();
    recorder.setWarnings([warning("lap")]);
    await clock.advance(MINUTE);
    assert.equal(writes(), 0);
    may = true;
    await clock.advance(2_000);
    assert.equal(writes(), 1);
    await recorder.stop();
  });
});

async function create(
  clock: ReturnType<typeof createFakeClock>,
  client: ReturnType<ReturnType<typeof createMemoryServer>["client"]>,
  subject: ObjectWarning,
): Promise<void> {
  const created = client.create(EVENTS, {
    metadata: { name: eventName(subject), namespace: "default" },
    involvedObject: subject.object,
    type: "Warning",
    reason: subject.reason,
    message: subject.message,
  });
  await clock.advance(1_000);
  await created;
}
