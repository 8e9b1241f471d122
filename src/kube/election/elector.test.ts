/** Leader election against an in-memory API server and a fake clock. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { createFakeClock, type FakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createMemoryServer, FORBIDDEN, type MemoryServer, UNREACHABLE } from "../memory-server.test-kit.ts";
import type { LeaseObject } from "../objects.ts";
import { LEASES } from "../resources.ts";
import { createElector, type Elector } from "./elector.ts";

/** The lease duration plus one retry period. */
const CRASH_MS = 15_000 + 3_000;

interface Harness {
  readonly clock: FakeClock;
  readonly server: MemoryServer;
  readonly failures: string[];
  candidate(name: string, options?: { random?: () => number }): Elector;
  lease(): NonNullable<LeaseObject["spec"]>;
}

function createHarness(latencyMs = 10): Harness {
  const clock = createFakeClock();
  const server = createMemoryServer(clock, latencyMs);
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

describe("leader election", () => {
  it("the first candidate acquires the Lease and keeps it while it renews", async () => {
    const { clock, candidate, lease } = createHarness();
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

  it("only one of several simultaneous candidates wins", async () => {
    const { clock, candidate, failures } = createHarness();
    const all = ["a", "b", "c"].map((name) => candidate(name));
    for (const elector of all) elector.start();
    await clock.advance(5_000);
    assert.equal(all.filter(({ leading }) => leading).length, 1);
    assert.deepEqual(failures, []);
    await stopAll(clock, ...all);
  });

  it("another candidate leads within 3 s of a graceful stop, which counts as one transition", async () => {
    const { clock, candidate, lease } = createHarness();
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

  it("another candidate leads after a crash, but only once the Lease has expired", async () => {
    const { clock, server, candidate } = createHarness();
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
    ["requests hang", "hang"],
    ["connections are refused", UNREACHABLE],
    ["its permission is revoked", FORBIDDEN],
  ] as const) {
    it(`the leader steps down before the Lease expires when ${name}`, async () => {
      const { clock, server, candidate } = createHarness();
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

  it("exactly one candidate leads soon after an API server outage ends", async () => {
    const { clock, server, candidate, lease } = createHarness();
    const [a, b] = [candidate("a"), candidate("b")];
    a.start();
    await clock.advance(100);
    b.start();
    await clock.advance(5_000);
    for (const name of ["a", "b"]) server.faults.set(name, UNREACHABLE);
    await clock.advance(600_000);
    assert.deepEqual([a.leading, b.leading], [false, false]);
    server.faults.clear();
    await clock.advance(10_000);
    assert.equal([a, b].filter(({ leading }) => leading).length, 1);
    assert.ok(["a", "b"].includes(lease().holderIdentity ?? ""));
    await stopAll(clock, a, b);
  });

  it("wall clock jumps do not change the leader", async () => {
    const { clock, candidate, lease } = createHarness();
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

  it("a leader that was suspended for 20 s has stepped down as soon as it resumes", async () => {
    const { clock, candidate } = createHarness();
    const a = candidate("a");
    a.start();
    await clock.advance(5_000);
    assert.equal(a.leading, true);
    clock.set(20_000);
    assert.equal(a.leading, false);
    await stopAll(clock, a);
  });

  it("a deleted Lease is recreated, and an overwritten Lease ends the leadership", async () => {
    const { clock, server, candidate, lease } = createHarness();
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
    assert.equal(lease().holderIdentity, "x", "stop does not release another holder's Lease");
  });

  it("the leader recovers from a renewal that was applied but not acknowledged", async () => {
    const { clock, server, candidate, lease } = createHarness();
    const a = candidate("a");
    a.start();
    await clock.advance(100);
    const before = lease().renewTime;
    const { resourceVersion } = server.object(LEASES, "test")?.metadata ?? {};
    const own = server.client("other connection");
    const unacknowledged = {
      metadata: { resourceVersion },
      spec: { renewTime: "2026-01-01T00:00:00.000000Z" },
    };
    const patched = own.patch(LEASES, "test", unacknowledged, { kind: "merge" });
    await clock.advance(6_000);
    await patched;
    assert.equal(a.leading, true);
    assert.notEqual(lease().renewTime, before);
    await stopAll(clock, a);
  });

  it("a candidate without permission retries every 5 to 10 minutes, and leads once it is granted", async () => {
    const { clock, server, candidate, failures } = createHarness();
    server.faults.set("a", FORBIDDEN);
    const a = candidate("a");
    a.start();
    await clock.advance(120_000);
    const early = server.requests.length;
    await clock.advance(3_600_000);
    const later = server.requests.length - early;
    assert.ok(later >= 6 && later <= 13, `${later}`);
    assert.equal(failures.length, server.requests.length);
    server.faults.clear();
    await clock.advance(600_000);
    assert.equal(a.leading, true);
    await stopAll(clock, a);
  });

  it("leads again within seconds of a restart in which the API server denies requests", async () => {
    const { clock, server, candidate } = createHarness();
    const a = candidate("a");
    a.start();
    await clock.advance(100);
    for (const fault of [UNREACHABLE, FORBIDDEN]) {
      server.faults.set("a", fault);
      await clock.advance(20_000);
    }
    assert.equal(a.leading, false);
    server.faults.clear();
    await clock.advance(5_000);
    assert.equal(a.leading, true);
    await stopAll(clock, a);
  });

  it("each candidate makes one request every 2 s", async () => {
    const { clock, server, candidate } = createHarness();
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

  it("stop times out after 2 s if the server hangs, and the elector can be restarted", async () => {
    const { clock, server, candidate } = createHarness();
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

  it("random faults and clock jumps never produce two leaders, and one leads after recovery", async () => {
    const step = fc.record({
      name: fc.constantFrom("a", "b", "c"),
      action: fc.constantFrom("hang", "disconnect", "heal", "stop", "start", "jump"),
      ms: fc.integer({ min: 0, max: 12_000 }),
    });
    await fc.assert(fc.asyncProperty(fc.array(step, { maxLength: 25 }), assertSingleLeader), { numRuns: 15 });
  });
});

async function stopAll(clock: FakeClock, ...all: Elector[]): Promise<void> {
  const stopped = all.map((elector) => elector.stop());
  await clock.advance(3_000);
  await Promise.all(stopped);
}

type Action = "hang" | "disconnect" | "heal" | "stop" | "start" | "jump";
type Step = { readonly name: string; readonly action: Action; readonly ms: number };

async function assertSingleLeader(steps: readonly Step[]): Promise<void> {
  const { clock, server, candidate } = createHarness(5);
  const all = new Map(["a", "b", "c"].map((name) => [name, candidate(name)]));
  const leaders = () => [...all].filter(([, elector]) => elector.leading).map(([name]) => name);
  const actions: Readonly<Record<Action, (step: Step) => void>> = {
    hang: ({ name }) => server.faults.set(name, "hang"),
    disconnect: ({ name }) => server.faults.set(name, UNREACHABLE),
    heal: ({ name }) => server.faults.delete(name),
    stop: ({ name }) => void all.get(name)?.stop(),
    start: ({ name }) => all.get(name)?.start(),
    jump: ({ ms }) => clock.set((ms - 6_000) * 600),
  };
  for (const elector of all.values()) elector.start();
  for (const step of steps) {
    actions[step.action](step);
    for (let passed = 0; passed < step.ms; passed += 500) {
      await clock.advance(500);
      assert.ok(leaders().length <= 1, `${leaders()} lead`);
    }
  }
  server.faults.clear();
  for (const elector of all.values()) elector.start();
  await clock.advance(50_000);
  assert.equal(leaders().length, 1);
  await stopAll(clock, ...all.values());
}
