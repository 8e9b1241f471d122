import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Faults, type SimulatedNode, type Simulation, seeds, settled } from "./simulation.ts";

const FAULTS: readonly Faults[] = [
  { isOff: true },
  { lan: "silent" },
  { lan: "carrier" },
  { noTunnels: true },
  { noForwarding: true },
  { blackHole: ["a"] },
  { blackHole: ["b1", "c"] },
  { side: 1 },
  { side: 1, noApi: true },
  { isPaused: true },
  { noApi: true },
  {},
  {},
];

function pick<Item>(mesh: Simulation, items: readonly Item[]): Item {
  return items[Math.floor(mesh.random() * items.length)] as Item;
}

function disturb(mesh: Simulation): void {
  const node = pick(mesh, mesh.nodes);
  const leader = mesh.node(node.leaders.get(node.location) ?? node.name);
  pick(mesh, [
    () => mesh.set(node.name, pick(mesh, FAULTS)),
    () => mesh.set(leader.name, pick(mesh, FAULTS)),
    () => {
      for (const { name } of [leader, pick(mesh, mesh.nodes)]) mesh.set(name, pick(mesh, FAULTS));
    },
    () => {
      if (mesh.random() < 0.5) node.disk = [];
      mesh.start(node.name);
    },
    () => {
      leader.isCordoned = !leader.isCordoned;
    },
    () => {
      node.isListed = !node.isListed;
    },
    () => {
      mesh.isApiUp = !mesh.isApiUp;
    },
    () => {
      const [loss, jitterMs] = [pick(mesh, [0, 0.05, 0.3]), pick(mesh, [0, 20, 300])];
      mesh.network = { loss, jitterMs, wanMs: pick(mesh, [1, 150]), duplication: 0.2 };
    },
  ])();
}

function assertAgreement(mesh: Simulation, running: readonly SimulatedNode[], label: string): void {
  for (const from of running) {
    for (const to of running) {
      const text = `${label}: ${from.name} and ${to.name}`;
      const needsToKnow = from.location === to.location || mesh.status(from.name)?.role !== "follower";
      if (needsToKnow) assert.equal(from.leaders.get(to.location), to.leaders.get(to.location), text);
      assert.ok(from.location === to.location || mesh.connects(from.name, to.name), text);
    }
  }
}

describe("after random faults", () => {
  it("every location ends with one agreed leader that works, even without the API server", () => {
    for (const seed of seeds(40)) {
      const mesh = settled({
        sizes:
          [
            [3, 3],
            [2, 4, 1],
            [5, 2, 2, 1, 3],
          ][seed % 3] ?? [],
        seed,
        hasRouter: seed % 2 === 0,
      });
      for (let step = 0; step < 25; step++) {
        disturb(mesh);
        mesh.run(Math.floor(mesh.random() ** 3 * 10_000));
      }
      // Restarted agents need one list, and all need the same members. Some claims remain unrecorded.
      mesh.isApiUp = true;
      for (const node of mesh.nodes) {
        node.isListed = true;
        mesh.set(node.name, {});
      }
      mesh.network = { loss: 0, jitterMs: 2, wanMs: 5, duplication: 0.1 };
      mesh.run(700);
      mesh.isApiUp = false;
      mesh.run(60_000);
      // A handover can be under way at any one moment.
      mesh.runUntil(() => mesh.now - (mesh.claims.at(-1)?.at ?? 0) > 1_000, 5_000);
      assertAgreement(mesh, mesh.nodes, `seed ${seed}`);

      // The standbys have recovered too: two leaders fail for good.
      const dead = ["a", "b"].map((location) => mesh.node("a1").leaders.get(location) ?? "");
      for (const name of dead) mesh.set(name, { isOff: true });
      mesh.run(30_000);
      assertAgreement(
        mesh,
        mesh.nodes.filter(({ name }) => !dead.includes(name)),
        `seed ${seed}, two leaders off`,
      );
    }
  });
});

describe("a claim that reached only some nodes", () => {
  it("is overridden once its claimant is dead", () => {
    const mesh = settled({ sizes: [2, 2], hasRouter: true });
    mesh.isApiUp = false;
    mesh.set("a1", { lan: "silent" });
    mesh.run(2_000);
    assert.deepEqual([mesh.status("a1")?.leader, mesh.node("b1").leaders.get("a")], ["a1", "a2"]);
    mesh.set("a2", { isOff: true });
    mesh.set("a1", {});
    assert.ok(mesh.runUntil(() => mesh.connects("a1", "b2"), 30_000) < 15_000);
  });

  it("is repeated by a claimant that has lost its disk", () => {
    const mesh = settled({ sizes: [3, 2], options: { holdMs: 600_000 } });
    mesh.set("a2", { noApi: true });
    mesh.set("a1", { noTunnels: true });
    mesh.run(2_000);
    mesh.node("a2").disk = [];
    mesh.start("a2");
    mesh.set("a2", {});
    mesh.set("a1", {});
    mesh.run(5_000);
    assertAgreement(mesh, mesh.nodes, "after the restart");
  });
});

describe("the packet budget", () => {
  it("does not grow with the mesh", () => {
    for (const sizes of [
      [4, 3, 3, 3],
      [60, ...Array.from({ length: 30 }, () => 2)],
    ]) {
      const mesh = settled({ sizes });
      const perSecond = (name: string, count: "packets" | "wakeups") => mesh.node(name)[count] / 30;
      const measure = () => {
        for (const node of mesh.nodes) Object.assign(node, { packets: 0, wakeups: 0 });
        mesh.run(30_000);
      };
      measure();
      assert.ok(perSecond("a2", "packets") < 9 && perSecond("a2", "wakeups") < 7);
      assert.ok(perSecond("a1", "packets") < 2 && perSecond("a1", "wakeups") < 2);
      assert.ok(perSecond("a4", "packets") < 0.7 && perSecond("a4", "wakeups") < 0.7);
      mesh.set("a2", { lan: "silent" });
      measure();
      assert.ok(perSecond("a2", "packets") < 150, `${perSecond("a2", "packets")}`);
    }
  });
});
