/** A standby's timeouts follow the round trips of its paths, but not outages that probes have waited out. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type Faults, type Simulation, seeds, settled } from "./simulation.ts";

const HOUR_MS = 3_600_000;

const QUEUEING_FAULTS: Record<string, Faults> = {
  "a cut LAN link": { lan: "carrier", queues: true },
  "a dead LAN port": { lan: "silent", queues: true },
  "a hung wireguard-go": { noTunnels: true, queues: true },
};

/** Breaks the leader of `a`, and returns its name and the outage. */
function breakLeader(mesh: Simulation, faults: Faults) {
  const leader = mesh.status("a4")?.leader ?? "";
  mesh.set(leader, faults);
  return { leader, outage: mesh.runUntil(() => mesh.connects("a4", "b1"), 20_000) };
}

describe("replies that have waited out an outage do not slow the next takeover", () => {
  for (const [name, faults] of Object.entries(QUEUEING_FAULTS)) {
    for (const [distance, wanMs, limitMs] of [
      ["near", 5, 1_200],
      ["distant", 150, 2_000],
    ] as const) {
      it(`when each new leader has ${name}, with a ${distance} witness`, () => {
        for (const seed of seeds(3)) {
          const mesh = settled({ sizes: [4, 1], seed, options: { holdMs: HOUR_MS } });
          mesh.network.wanMs = wanMs;
          mesh.run(10_000);
          for (let cut = 1; cut <= 16; cut++) {
            const { leader, outage } = breakLeader(mesh, faults);
            assert.ok(outage < limitMs, `seed ${seed}, cut ${cut}: ${outage} ms`);
            mesh.run(1_000 + Math.floor(mesh.random() * 2_000));
            const { takeovers } = mesh;
            mesh.set(leader, {});
            mesh.runUntil(() => mesh.status(leader)?.isReady === true, 30_000);
            mesh.run(1_000 + Math.floor(mesh.random() * 200));
            assert.deepEqual(mesh.takeovers, takeovers, `seed ${seed}, after cut ${cut}`);
          }
        }
      });
    }

    it(`when the standbys have had ${name}`, () => {
      for (const seed of seeds(10)) {
        const mesh = settled({ sizes: [4, 1], seed, hasRouter: true });
        for (const standby of ["a2", "a3"]) mesh.set(standby, faults);
        mesh.run(300 + Math.floor(mesh.random() * 4_000));
        for (const standby of ["a2", "a3"]) mesh.set(standby, {});
        mesh.run(500);
        const { outage } = breakLeader(mesh, { isOff: true });
        assert.ok(outage < 1_000, `seed ${seed}: ${outage} ms`);
      }
    });
  }
});

describe("a path that really is slow", () => {
  const NETWORKS = [
    { wanMs: 150 },
    { wanMs: 400 },
    { jitterMs: 100 },
    { wanMs: 150, jitterMs: 200, loss: 0.02 },
  ];
  for (const network of NETWORKS) {
    it(`causes no failover, and hides no failure, with ${JSON.stringify(network)}`, () => {
      for (const seed of seeds(5)) {
        const mesh = settled({ sizes: [4, 1], seed });
        Object.assign(mesh.network, network);
        mesh.run(60_000);
        assert.deepEqual(mesh.takeovers, [], `seed ${seed}`);
        assert.ok(breakLeader(mesh, { noForwarding: true }).outage < 10_000, `seed ${seed}`);
      }
    });
  }
});
