/** Checks object sharing in a large mesh. Timings depend on the machine and are measured in bench/. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fleet, fleetNode, withNode } from "./fleet.test-kit.ts";
import type { DesiredPeer } from "./model.ts";
import { idOf } from "./plan.test-kit.ts";
import { type ClustersPlan, planClusters } from "./plan.ts";

const SIZE = { clusters: 20, nodes: 50, locations: 5 };

function peersIn({ meshes }: ClustersPlan): DesiredPeer[] {
  const members = [...meshes.values()].flatMap((mesh) => mesh.members);
  return members.flatMap(({ targets }) => [...targets.values()].flatMap(({ peers }) => [...peers.values()]));
}

describe("twenty clusters of fifty nodes", () => {
  for (const granularity of ["location", "full"] as const) {
    it(`${granularity}: all targets share each Peer object, and changing one node replaces one Peer`, () => {
      const size = { ...SIZE, granularity };
      const segments = SIZE.clusters * (granularity === "full" ? SIZE.nodes : SIZE.locations);
      const input = fleet(size);
      const first = planClusters(input);
      const before = new Set(peersIn(first));
      assert.equal(peersIn(first).length, segments * (SIZE.clusters - 1));
      assert.equal(before.size, segments);

      const second = planClusters(withNode(input, idOf("c3"), fleetNode(3, 2, size, 1234)), first);
      const fresh = new Set(peersIn(second).filter((peer) => !before.has(peer)));
      assert.deepEqual(
        [...fresh].map(({ name }) => name),
        ["mesh--c3--c3-node-002"],
      );
    });
  }
});
