/** Candidates for one Lease, on a server in memory and clocks that the test moves. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { createFakeClock, type FakeClock } from "../runtime/fake-clock.test-kit.ts";
import { createElector, type Elector } from "./elector.ts";
import { AWAY, createMemoryServer, FORBIDDEN, type MemoryServer } from "./memory-server.test-kit.ts";
import type { LeaseObject } from "./objects.ts";
import { LEASES } from "./resources.ts";

/** A crash is noticed after the Lease's length and one look. */
const CRASH_MS = 15_000 + 3_000;

interface Stage {
  readonly clock: FakeClock;
  readonly server: MemoryServer;
  readonly failures: string[];
  candidate(name: string, options?: { random?: () => number }): Elector;
  lease(): NonNullable<LeaseObject["spec"]>;
}

function stage(answerMs = 10): Stage {
  const clock = createFakeClock();
  const server = createMemoryServer(clock, answerMs);
  const failures: string[] = [];
  return {
    clock,
    server,
    failures,
    candidate: (name, options = {}) =>
      createElector({
        client: server.client(name),
        namespace: "kube-system",
        name: "test",
        identity: name,
        clock,
        random: options.random ?? (() => 0.5),
        onFailure: (error, retryInMs) => failures.push(`${name}: ${(error as Error).message} ${retryInMs}`),
      }),
    lease: () => server.object(LEASES, "test")?.spec ?? {},
  };
}

describe("electing one by a Lease", () => {
  it("the first takes it within one look, and others leave it alone while it renews", async () => {
    const { clock, candidate, lease } = stage();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(60_000);
    assert.deepEqual([a.leading, b.leading], [true, false]);
    assert.equal(b.holder, "a");
    assert.equal(lease().holderIdentity, "a");
    assert.equal(lease().leaseDurationSeconds, 15);
    assert.equal(lease().leaseTransitions, 0);
    assert.match(lease().renewTime ?? "", /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/);
    await stopAll(clock, a, b);
  });

  it("two that start at the same moment: the server takes one of them", async () => {
    const { clock, candidate, failures } = stage();
    const all = ["a", "b", "c"].map((name) => candidate(name));
    for (const one of all) one.start();
    await clock.advance(5_000);
    assert.equal(all.filter(({ leading }) => leading).length, 1);
    assert.deepEqual(failures, []);
    await stopAll(clock, ...all);
  });

  it("a planned stop: somebody else leads less than 3 s later, and it counts as one transition", async () => {
    const { clock, candidate, lease } = stage();
    const [a, b] = [candidate("a"), candidate("b", { random: () => 0.999 })];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(20_000);
    const stopped = a.stop();
    assert.equal(a.leading, false);
    await clock.advance(2_900);
    await stopped;
    assert.equal(b.leading, true);
    assert.equal(lease().holderIdentity, "b");
    assert.equal(lease().leaseTransitions, 1);
    await stopAll(clock, b);
  });

  it("a crash: somebody else leads after 15 s, and not before", async () => {
    const { clock, server, candidate } = stage();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(20_000);
    server.faults.set("a", "hang");
    await clock.advance(12_900);
    assert.equal(b.leading, false);
    await clock.advance(CRASH_MS - 12_900);
    assert.equal(b.leading, true);
    await stopAll(clock, a, b);
  });

  for (const [name, fault] of [
    ["no answer", "hang"],
    ["connections refused", AWAY],
    ["no permission any more", FORBIDDEN],
  ] as const) {
    it(`${name}: the holder stops to lead before others may take the Lease`, async () => {
      const { clock, server, candidate } = stage();
      const [a, b] = [candidate("a"), candidate("b")];
      a.start();
      await clock.advance(100);
      b.start();
      await clock.advance(20_000);
      server.faults.set("a", fault);
      let lostAt = 0;
      let takenAt = 0;
      for (let ms = 0; ms < CRASH_MS; ms += 100) {
        await clock.advance(100);
        assert.ok(!(a.leading && b.leading), "both lead");
        if (!a.leading && lostAt === 0) lostAt = ms;
        if (b.leading && takenAt === 0) takenAt = ms;
      }
      assert.ok(lostAt > 5_000 && lostAt <= 10_000, `lost at ${lostAt}`);
      assert.ok(takenAt > lostAt + 2_000, `taken at ${takenAt}`);
      await stopAll(clock, a, b);
    });
  }

  it("an API server that was away for everybody: the holder leads again as soon as it is back", async () => {
    const { clock, server, candidate, lease } = stage();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(5_000);
    for (const name of ["a", "b"]) server.faults.set(name, AWAY);
    await clock.advance(600_000);
    assert.deepEqual([a.leading, b.leading], [false, false]);
    server.faults.clear();
    await clock.advance(10_000);
    assert.equal([a, b].filter(({ leading }) => leading).length, 1);
    assert.ok(["a", "b"].includes(lease().holderIdentity ?? ""));
    await stopAll(clock, a, b);
  });

  it("a clock that is set, forward or back, hours wrong or not, takes nobody's Lease", async () => {
    const { clock, candidate, lease } = stage();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(5_000);
    for (const milliseconds of [3_600_000, -7_200_000, 86_400_000]) {
      clock.set(milliseconds);
      await clock.advance(30_000);
      assert.deepEqual([a.leading, b.leading], [true, false], `${milliseconds}`);
    }
    assert.equal(lease().leaseTransitions, 0);
    await stopAll(clock, a, b);
  });

  it("a process that was asleep for 20 s does not believe for a moment that it leads", async () => {
    const { clock, candidate } = stage();
    const a = candidate("a");
    a.start();
    await clock.advance(5_000);
    assert.equal(a.leading, true);
    clock.set(20_000);
    assert.equal(a.leading, false);
    await stopAll(clock, a);
  });

  it("a Lease that somebody deletes is made again; one that somebody else writes into is lost at once", async () => {
    const { clock, server, candidate, lease } = stage();
    const a = candidate("a");
    a.start();
    await clock.advance(5_000);
    server.remove(LEASES, "test");
    await clock.advance(5_000);
    assert.equal(lease().holderIdentity, "a");
    const body = { spec: { holderIdentity: "x", renewTime: "2026-01-01T00:00:00.000000Z" } };
    const patched = server.client("x").patch(LEASES, "test", body, { kind: "merge" });
    await clock.advance(5_000);
    await patched;
    assert.equal(a.leading, false);
    assert.equal(a.holder, "x");
    await stopAll(clock, a);
    assert.equal(lease().holderIdentity, "x", "a stop gives back nothing that is another's");
  });

  it("a renewal that was carried out although nobody heard so takes no harm", async () => {
    const { clock, server, candidate, lease } = stage();
    const a = candidate("a");
    a.start();
    await clock.advance(100);
    const before = lease().renewTime;
    const { resourceVersion } = server.object(LEASES, "test")?.metadata ?? {};
    const own = server.client("other connection");
    const unheard = { metadata: { resourceVersion }, spec: { renewTime: "2026-01-01T00:00:00.000000Z" } };
    const patched = own.patch(LEASES, "test", unheard, { kind: "merge" });
    await clock.advance(6_000);
    await patched;
    assert.equal(a.leading, true);
    assert.notEqual(lease().renewTime, before);
    await stopAll(clock, a);
  });

  it("without permission it asks every 5 to 10 minutes, and leads soon after it is granted", async () => {
    const { clock, server, candidate, failures } = stage();
    server.faults.set("a", FORBIDDEN);
    const a = candidate("a");
    a.start();
    await clock.advance(3_600_000);
    assert.ok(server.requests.length >= 6 && server.requests.length <= 13, `${server.requests.length}`);
    assert.equal(failures.length, server.requests.length);
    server.faults.clear();
    await clock.advance(600_000);
    assert.equal(a.leading, true);
    await stopAll(clock, a);
  });

  it("what it costs: one request in 2 s by the holder, one in 2 s by each other candidate", async () => {
    const { clock, server, candidate } = stage();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(5_000);
    server.requests.length = 0;
    await clock.advance(60_000);
    assert.ok(server.requests.length <= 60, `${server.requests.length}`);
    assert.ok(
      server.requests.every((request) => request === "patch test" || request === "get test"),
      server.requests.join(),
    );
    await stopAll(clock, a, b);
  });

  it("stop while the server is away ends after 2 s, and can be followed by a start", async () => {
    const { clock, server, candidate } = stage();
    const a = candidate("a");
    a.start();
    await clock.advance(5_000);
    server.faults.set("a", "hang");
    let ended = false;
    const stopped = a.stop().then(() => {
      ended = true;
    });
    a.start();
    await clock.advance(2_100);
    assert.equal(ended, true);
    await stopped;
    server.faults.clear();
    await clock.advance(20_000);
    assert.equal(a.leading, true);
    await stopAll(clock, a);
  });

  it("whatever fails whenever, and however clocks are set: never two at a time, and one again when all is well", async () => {
    const step = fc.record({
      who: fc.constantFrom("a", "b", "c"),
      what: fc.constantFrom("hang", "away", "heal", "stop", "start", "set"),
      ms: fc.integer({ min: 0, max: 12_000 }),
    });
    await fc.assert(fc.asyncProperty(fc.array(step, { maxLength: 25 }), neverTwo), { numRuns: 15 });
  });
});

async function stopAll(clock: FakeClock, ...all: Elector[]): Promise<void> {
  const stopped = all.map((one) => one.stop());
  await clock.advance(3_000);
  await Promise.all(stopped);
}

type What = "hang" | "away" | "heal" | "stop" | "start" | "set";
type Step = { readonly who: string; readonly what: What; readonly ms: number };

async function neverTwo(steps: readonly Step[]): Promise<void> {
  const { clock, server, candidate } = stage(5);
  const all = new Map(["a", "b", "c"].map((name) => [name, candidate(name)]));
  const leaders = () => [...all].filter(([, one]) => one.leading).map(([name]) => name);
  const acts: Readonly<Record<What, (step: Step) => void>> = {
    hang: ({ who }) => server.faults.set(who, "hang"),
    away: ({ who }) => server.faults.set(who, AWAY),
    heal: ({ who }) => server.faults.delete(who),
    stop: ({ who }) => void all.get(who)?.stop(),
    start: ({ who }) => all.get(who)?.start(),
    set: ({ ms }) => clock.set((ms - 6_000) * 600),
  };
  for (const one of all.values()) one.start();
  for (const step of steps) {
    acts[step.what](step);
    for (let passed = 0; passed < step.ms; passed += 500) {
      await clock.advance(500);
      assert.ok(leaders().length <= 1, `${leaders()} lead`);
    }
  }
  server.faults.clear();
  for (const one of all.values()) one.start();
  await clock.advance(50_000);
  assert.equal(leaders().length, 1);
  await stopAll(clock, ...all.values());
}
