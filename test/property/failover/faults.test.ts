import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Faults, Simulation, type SimulationOptions, seeds, settled } from "./simulation.ts";

const LEADER_FAULTS: Record<string, Faults> = {
  "is off": { isOff: true },
  "has no tunnels": { noTunnels: true },
  "has lost its carrier": { lan: "carrier" },
  "does not forward": { noForwarding: true },
  "cannot send to one location": { blackHole: ["b"] },
};

const MESHES: Record<string, SimulationOptions> = {
  "three nodes": { sizes: [3, 3] },
  "two nodes and a router": { sizes: [2, 2], hasRouter: true },
  "two nodes and no router": { sizes: [2, 2] },
  "four locations": { sizes: [6, 2, 1, 3] },
};

describe("a failed leader", () => {
  for (const [meshName, options] of Object.entries(MESHES)) {
    for (const [faultName, faults] of Object.entries(LEADER_FAULTS)) {
      it(`is replaced in about a second if it ${faultName}, with ${meshName} and no API server`, () => {
        for (const seed of seeds(3)) {
          const mesh = settled({ ...options, seed });
          mesh.isApiUp = false;
          mesh.set("a1", faults);
          const outage = mesh.runUntil(() => mesh.connects("a2", "b2"), 5_000);
          assert.ok(outage >= 450 && outage < (faults.blackHole ? 1_300 : 900), `seed ${seed}: ${outage} ms`);
          mesh.run(10_000);
          // A black hole between two leaders looks the same from both sides, and either standby may probe it first.
          if (faults.blackHole) assert.equal(mesh.takeovers.filter((text) => text.startsWith("a")).length, 1);
          else assert.deepEqual(mesh.takeovers, ["a2 failure"]);
        }
      });
    }
  }

  it("is replaced if its LAN link is silent and the other nodes or the router answer", () => {
    for (const options of [{ sizes: [3, 2] }, { sizes: [2, 2], hasRouter: true }]) {
      const mesh = settled(options);
      mesh.set("a1", { lan: "silent" });
      assert.ok(mesh.runUntil(() => mesh.connects("a2", "b2"), 5_000) < 900);
      mesh.run(120_000);
      assert.deepEqual(mesh.takeovers, ["a2 failure"]);
    }
  });

  for (const [name, faults] of Object.entries({ off: { isOff: true }, "cut off": { noTunnels: true } })) {
    it(`is replaced if both leaders of two locations are ${name}`, () => {
      for (const seed of seeds(3)) {
        const mesh = settled({ sizes: [3, 3], seed });
        for (const node of ["a1", "b1"]) mesh.set(node, faults);
        assert.ok(mesh.runUntil(() => mesh.connects("a3", "b3"), 5_000) < 1_500, `seed ${seed}`);
        mesh.run(60_000);
        assert.deepEqual(mesh.takeovers.map(([location]) => location).sort(), ["a", "b"]);
      }
    });

    it(`is replaced if the first standby is ${name} too`, () => {
      for (const sizes of [
        [3, 2],
        [4, 2],
        [8, 2],
      ]) {
        const mesh = settled({ sizes });
        for (const node of ["a1", "a2"]) mesh.set(node, faults);
        assert.ok(mesh.runUntil(() => mesh.connects("a3", "b2"), 5_000) < 2_000, `${sizes}`);
      }
    });
  }

  it("is replaced without any witness if it is dead on the LAN", () => {
    for (const options of [{ sizes: [3] }, { sizes: [2], hasRouter: true }]) {
      const mesh = settled(options);
      mesh.set("a1", { isOff: true });
      mesh.run(900);
      assert.deepEqual(mesh.takeovers, ["a2 failure"]);
    }
  });

  it("is replaced despite loss, jitter and distance", () => {
    for (const seed of seeds(5)) {
      for (const network of [{ loss: 0.05, jitterMs: 100 }, { wanMs: 150 }]) {
        const mesh = settled({ sizes: [3, 3], seed });
        Object.assign(mesh.network, network);
        mesh.run(20_000);
        mesh.set("a1", { noForwarding: true });
        const outage = mesh.runUntil(() => mesh.connects("a3", "b3"), 30_000);
        assert.ok(outage < (network.loss ? 5_000 : 1_500), `seed ${seed}: ${outage} ms`);
      }
    }
  });

  it("is succeeded by a standby that works when its Node leaves the mesh", () => {
    const mesh = settled({ sizes: [4, 2] });
    mesh.set("a2", { noTunnels: true });
    mesh.node("a1").isListed = false;
    mesh.run(4_000);
    assert.deepEqual(mesh.takeovers, ["a3 failure"]);
    assert.ok(mesh.connects("a4", "b2"));
  });

  for (const [faultName, faults] of Object.entries(LEADER_FAULTS)) {
    it(`is replaced if it ${faultName} while its only standby restarts`, () => {
      const mesh = settled({ sizes: [2, 1], hasRouter: true });
      mesh.stop("a2");
      mesh.set("a1", faults);
      mesh.start("a2");
      mesh.run(3_000);
      mesh.start("a2");
      assert.ok(mesh.runUntil(() => mesh.connects("a2", "b1"), 25_000) < 25_000);
      assert.deepEqual(mesh.takeovers, ["a2 failure"]);
    });
  }

  it("is replaced after the timeout that the options set", () => {
    const mesh = settled({ sizes: [3, 2], options: { timeoutMs: 3_000 } });
    mesh.set("a1", { isOff: true });
    const outage = mesh.runUntil(() => mesh.connects("a3", "b2"), 9_000);
    assert.ok(outage > 2_900 && outage < 3_600, `${outage} ms`);
  });
});

describe("a leader that is cut off before its first claim", () => {
  it("does not take the lead from its successor when it returns", () => {
    for (const seed of seeds(3)) {
      const mesh = new Simulation({ sizes: [3, 2], seed });
      mesh.run(6_000);
      mesh.set("a1", { lan: "silent", noTunnels: true, noApi: true });
      mesh.run(10_000);
      mesh.set("a1", {});
      mesh.run(10_000);
      assert.deepEqual(mesh.takeovers, ["a2 failure"]);
      for (const { name, leaders } of mesh.nodes) assert.equal(leaders.get("a"), "a2", name);
    }
  });
});

describe("a node that started alone", () => {
  it("is ready soon after it becomes a standby", () => {
    const mesh = new Simulation({ sizes: [2, 1] });
    for (const name of ["a1", "b1"]) mesh.node(name).isListed = false;
    for (const name of ["a1", "b1"]) {
      mesh.run(3_000);
      mesh.node(name).isListed = true;
    }
    mesh.run(2_500);
    assert.equal(mesh.status("a2")?.isReady, true);
  });
});

describe("a firewall that starts to block probes while all agents restart", () => {
  it("causes at most one takeover by each standby", () => {
    const mesh = settled({ sizes: [3, 1] });
    for (const name of ["a1", "a2", "a3"]) mesh.set(name, { dropsForwardedProbes: true });
    for (let round = 0; round < 3; round++) {
      for (const { name } of mesh.nodes) mesh.start(name);
      mesh.run(200_000);
    }
    assert.deepEqual(mesh.takeovers, ["a2 failure", "a3 failure"]);
  });
});

describe("no failover happens", () => {
  const check = (options: SimulationOptions, count: number, disturb: (mesh: Simulation) => void) => {
    for (const seed of seeds(count)) {
      const mesh = settled({ ...options, seed });
      disturb(mesh);
      mesh.run(5_000);
      assert.deepEqual(mesh.takeovers, [], `seed ${seed} of ${JSON.stringify(options)}`);
    }
  };

  it("in ten minutes of 5 % loss and 100 ms jitter on every link", () => {
    for (const options of [{ sizes: [3, 3] }, { sizes: [2, 2, 1, 1], hasRouter: true }, { sizes: [3] }]) {
      check(options, 2, (mesh) => {
        Object.assign(mesh.network, { loss: 0.05, jitterMs: 100 });
        mesh.run(600_000);
      });
    }
  });

  it("when loss, jitter or a round trip of 300 ms sets in", () => {
    for (const network of [{ loss: 0.05, jitterMs: 100 }, { loss: 0.05 }, { wanMs: 150 }]) {
      check({ sizes: [3, 3] }, 10, (mesh) => Object.assign(mesh.network, network));
    }
  });

  it("when agents pause or restart", () => {
    check({ sizes: [3, 3] }, 3, (mesh) => {
      mesh.network.wanMs = 150;
      for (let round = 0; round < 30; round++) {
        const { name } = mesh.nodes[round % 6] ?? mesh.node("a1");
        if (mesh.random() < 0.3) mesh.stop(name);
        else mesh.set(name, { isPaused: true });
        mesh.run(Math.floor(mesh.random() * 6_000));
        if (mesh.node(name).agent) mesh.set(name, {});
        else mesh.start(name);
        mesh.run(Math.floor(mesh.random() * 1_000));
      }
    });
  });

  it("when a standby's LAN link is cut, for any time", () => {
    for (const options of [...Object.values(MESHES), { sizes: [3] }, { sizes: [2], hasRouter: true }]) {
      for (const lan of ["silent", "carrier"] as const) {
        check(options, 1, (mesh) => {
          for (const duration of [300, 500, 550, 600, 650, 700, 800, 1_200, 2_000, 40_000]) {
            mesh.set("a2", { lan });
            mesh.run(duration);
            mesh.set("a2", {});
            mesh.run(2_030);
          }
        });
      }
    }
  });

  it("when a remote location reboots, and the standby's tunnel recovers 15 s before the leader's", () => {
    check({ sizes: [3, 1] }, 3, (mesh) => {
      mesh.set("b1", { isOff: true });
      mesh.run(1_000 + Math.floor(mesh.random() * 30_000));
      mesh.set("b1", { blackHole: ["a1"] });
      mesh.run(15_000);
      mesh.set("b1", {});
    });
  });

  for (const [end, stillSilent] of [
    ["leader", []],
    ["standby", ["b1"]],
  ] as const) {
    it(`when a new tunnel to a remote ${end} carries one probe, and then waits for another handshake`, () => {
      for (const seed of seeds(5)) {
        const mesh = new Simulation({ sizes: [3, stillSilent.length + 1], seed });
        mesh.set("a1", { blackHole: ["b"] });
        mesh.run(5_000);
        mesh.set("a1", { blackHole: stillSilent });
        mesh.run(200);
        mesh.set("a1", { blackHole: ["b"] });
        mesh.run(1_200);
        mesh.set("a1", {});
        mesh.run(1_000);
        assert.deepEqual(mesh.takeovers, [], `seed ${seed}`);
        assert.equal(mesh.status("a2")?.isReady, true, `seed ${seed}`);
      }
    });
  }

  it("when a remote leader loses its routes while its agent is paused", () => {
    for (const sizes of [
      [3, 1],
      [2, 1, 1],
    ]) {
      check({ sizes }, 2, (mesh) => {
        mesh.set("b1", { isPaused: true, noRoutes: true });
        mesh.run(8_000);
        mesh.set("b1", { noRoutes: true });
        mesh.run(2_000);
        mesh.set("b1", {});
      });
    }
  });

  it("when a remote agent is slow to restore the routes that another program deleted", () => {
    for (const pausedMs of [0, 1_000]) {
      check({ sizes: [2, 1, 1] }, 2, (mesh) => {
        mesh.set("b1", { isPaused: true, noRoutes: true });
        mesh.run(pausedMs);
        mesh.set("b1", { noRoutes: true, isRepairing: true });
        mesh.run(5_000);
        mesh.set("b1", {});
      });
    }
  });

  it("until a remote agent has reported a repair for too long", () => {
    const mesh = settled({ sizes: [2, 1] });
    mesh.set("b1", { isRepairing: true });
    mesh.set("a1", { noTunnels: true });
    mesh.run(9_000);
    assert.deepEqual(mesh.takeovers, []);
    mesh.run(5_000);
    assert.deepEqual(mesh.takeovers, ["a2 failure"]);
  });

  it("when the leader learns of a removed witness first", () => {
    check({ sizes: [3, 1] }, 3, (mesh) => {
      for (const node of ["a2", "a3"]) mesh.set(node, { noApi: true });
      mesh.node("b1").isListed = false;
      mesh.run(4_000);
      for (const node of ["a2", "a3"]) mesh.set(node, {});
    });
  });

  it("when the leader starts to filter ICMP", () => {
    for (const sizes of [[3, 2], [3]]) {
      check({ sizes }, 2, (mesh) => {
        mesh.set("a1", { blocks: ["icmp"] });
        mesh.run(30_000);
      });
    }
  });

  it("when each gateway misses another location", () => {
    check({ sizes: [2, 1, 1] }, 3, (mesh) => {
      mesh.set("a1", { blackHole: ["b"] });
      mesh.set("a2", { blackHole: ["c"] });
      mesh.run(30_000);
    });
  });

  const blocked = [
    ["probes", "a1", ["icmp", "tcp"]],
    ["tunnels", "a2", ["icmp"]],
    ["messages", "a2", ["udp"]],
  ] as const;
  for (const [obstacle, node, blocks] of blocked) {
    it(`when ${obstacle} are blocked, and the status says so`, () => {
      const mesh = new Simulation({ sizes: [2, 2] });
      mesh.set(node, { blocks });
      mesh.run(35_000);
      assert.equal(mesh.status("a2")?.obstacle, obstacle);
      mesh.set("a1", { ...mesh.node("a1").faults, noForwarding: true });
      mesh.run(30_000);
      assert.deepEqual(mesh.takeovers, []);
    });
  }
});
