import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Faults, Simulation, settled } from "./simulation.ts";

/** Cordons a1, and returns the time until the next takeover. */
function cordon(mesh: Simulation, limitMs = 60_000): number {
  mesh.node("a1").isCordoned = true;
  return mesh.runUntil(() => mesh.takeovers.length > 0, limitMs);
}

/** Fails a1 until a2 leads, and returns the time from its recovery until it leads again. */
function failAndReturn(mesh: Simulation, then: () => void = () => {}): number {
  mesh.set("a1", { noTunnels: true });
  mesh.run(5_000);
  assert.equal(mesh.status("a1")?.leader, "a2");
  mesh.set("a1", {});
  then();
  const waited = mesh.runUntil(() => mesh.status("a1")?.role === "leader", 300_000);
  mesh.run(3_000);
  return waited;
}

describe("a leader that forwards without an agent", () => {
  it("is replaced after the limit, if check-ins do not take care of that", () => {
    for (const [maxSilenceMs, expected] of [
      [120_000, ["a2 silence"]],
      [undefined, []],
    ] as const) {
      const mesh = settled({ sizes: [4, 2, 1], options: { maxSilenceMs } });
      mesh.run(130_000);
      mesh.set("a1", { isPaused: true });
      mesh.run(80_000);
      assert.deepEqual(mesh.takeovers, []);
      mesh.run(70_000);
      assert.deepEqual(mesh.takeovers, expected);
      assert.ok(mesh.connects("a4", "b2"));
    }
  });
});

describe("a cordoned leader", () => {
  it("hands over at once, with an outage of one message", () => {
    const mesh = settled({ sizes: [4, 2, 1] });
    assert.ok(cordon(mesh) < 700);
    assert.ok(mesh.runUntil(() => mesh.connects("a4", "b2"), 1_000) <= 10);
    mesh.run(60_000);
    assert.deepEqual(mesh.takeovers, ["a2 cordon"]);
  });

  it("hands straight back if the cordon moves to its successor", () => {
    const mesh = settled({ sizes: [4, 2, 1] });
    cordon(mesh);
    mesh.run(3_000);
    mesh.node("a1").isCordoned = false;
    mesh.node("a2").isCordoned = true;
    mesh.run(5_000);
    assert.deepEqual(mesh.takeovers, ["a2 cordon", "a1 cordon"]);
  });

  it("hands back to a node that learned of the previous cordon only after its handover", () => {
    const mesh = settled({ sizes: [4, 2, 1] });
    const moveCordon = (from: string, to: string) => {
      mesh.node(from).isCordoned = false;
      mesh.node(to).isCordoned = true;
      mesh.run(5_000);
    };
    cordon(mesh);
    mesh.run(3_000);
    mesh.set("a2", { noApi: true });
    moveCordon("a1", "a2");
    mesh.set("a2", {});
    mesh.run(2_000);
    moveCordon("a2", "a1");
    mesh.run(10_000);
    assert.deepEqual(mesh.takeovers, ["a2 cordon", "a1 cordon", "a2 cordon"]);
  });

  it("hands over without any witness", () => {
    assert.ok(cordon(settled({ sizes: [2] })) < 700);
  });

  const unhealthy: Faults[] = [{ isOff: true }, { noTunnels: true }, { blackHole: ["c"] }, { lan: "silent" }];
  for (const faults of unhealthy) {
    it(`hands over to the second standby if the first has ${JSON.stringify(faults)}`, () => {
      const mesh = settled({ sizes: [4, 2, 1] });
      mesh.set("a2", faults);
      assert.ok(cordon(mesh) < 12_000);
      mesh.run(60_000);
      assert.deepEqual(mesh.takeovers, ["a3 cordon"]);
    });
  }

  it("waits briefly for a dead node, and for a bounded time for a paused agent", () => {
    for (const [faults, least, most] of [
      [{ isOff: true }, 1_000, 2_500],
      [{ isPaused: true }, 10_000, 14_000],
    ] as const) {
      const mesh = settled({ sizes: [4, 2, 1] });
      for (const node of ["a4", "c1"]) mesh.set(node, faults);
      const waited = cordon(mesh);
      assert.ok(waited > least && waited < most, `${waited} ms`);
      assert.deepEqual(mesh.takeovers, ["a2 cordon"]);
    }
  });
});

describe("the preferred gateway", () => {
  it("takes back over after a hold time that grows when it flaps, and shrinks while it leads", () => {
    const mesh = settled({ sizes: [3, 2], options: { holdMs: 10_000 } });
    const holds = () => Math.floor((failAndReturn(mesh) + 1_000) / 10_000);
    assert.deepEqual([holds(), holds(), holds()], [1, 2, 4]);
    mesh.run(620_000);
    assert.equal(holds(), 1);
  });

  it("waits for the hold time when it joins a location that had one node", () => {
    const mesh = new Simulation({ sizes: [2, 2] });
    mesh.node("a1").isListed = false;
    mesh.set("a1", { isOff: true });
    mesh.run(15_000);
    mesh.node("a1").isListed = true;
    mesh.set("a1", {});
    mesh.run(29_000);
    assert.equal(mesh.status("a1")?.leader, "a2");
    mesh.run(5_000);
    assert.deepEqual(mesh.takeovers, ["a1 preferred"]);
  });

  it("waits for a paused agent", () => {
    const mesh = settled({ sizes: [3, 2] });
    const waited = failAndReturn(mesh, () => {
      mesh.set("b1", { isPaused: true });
      mesh.after(100_000, () => mesh.set("b1", {}));
    });
    assert.ok(waited > 100_000 && waited < 115_000, `${waited} ms`);
    assert.deepEqual(mesh.takeovers, ["a2 failure", "a1 preferred"]);
  });

  it("stays a standby while it misses any location that the leader reaches", () => {
    for (const location of ["b", "c", "d", "e", "f"]) {
      const mesh = settled({ sizes: [2, 1, 1, 1, 1, 1], options: { holdMs: 3_000 } });
      mesh.set("a1", { noTunnels: true });
      mesh.run(3_000);
      mesh.set("a1", { blackHole: [location] });
      mesh.run(60_000);
      assert.deepEqual(mesh.takeovers, ["a2 failure"]);
    }
  });
});

describe("a gateway that takes over as planned and forwards nothing", () => {
  /** The length of each outage between location a and b2. */
  function outages(mesh: Simulation, durationMs: number): number[] {
    const lengths: number[] = [];
    const isUp = () => mesh.connects("a2", "b2") && mesh.connects("a1", "b2");
    for (const end = mesh.now + durationMs; Number.isFinite(mesh.runUntil(() => !isUp(), end - mesh.now)); )
      lengths.push(mesh.runUntil(isUp, 130_000));
    return lengths;
  }

  it("is replaced as quickly on every return, also by a leader that has never been a standby", () => {
    const mesh = settled({ sizes: [2, 2], hasRouter: true, options: { holdMs: 5_000 } });
    mesh.set("a1", { noForwarding: true });
    mesh.run(2_000);
    mesh.node("a2").verified = [];
    mesh.start("a2");
    const lengths = outages(mesh, 100_000).filter((length) => length > 100);
    assert.ok(lengths.length >= 3 && lengths.every((length) => length < 3_000), `${lengths}`);
  });

  it("waits for its hold time before it relieves a cordoned leader again", () => {
    const mesh = settled({ sizes: [2, 2], hasRouter: true });
    mesh.set("a2", { noForwarding: true });
    mesh.node("a1").isCordoned = true;
    const lengths = outages(mesh, 120_000).filter((length) => length > 100);
    assert.ok(lengths.length === 3 && lengths.every((length) => length < 3_000), `${lengths}`);
  });
});

describe("with messages blocked", () => {
  it("the election moves the leader, and moves it back", () => {
    const mesh = new Simulation({ sizes: [3, 2] });
    for (const { name } of mesh.nodes) mesh.set(name, { blocks: ["udp"] });
    for (const isListed of [true, false, true]) {
      mesh.node("a1").isListed = isListed;
      mesh.run(20_000);
      assert.equal(mesh.status("a3")?.leader, isListed ? "a1" : "a2");
    }
  });
});
