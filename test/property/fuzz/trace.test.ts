/** Compares traces, which have only the objects, with a simulation that knows the physical network. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { planInput } from "../../../src/mesh/fixtures.test-kit.ts";
import { TracedMesh, tracePath } from "../../../src/mesh/trace/index.ts";
import { DataPlane } from "./data-plane.ts";
import { clusters, objectsOf, planAt, podOf } from "./generators/clusters.ts";
import { runs } from "./runs.ts";

describe("a trace between two pods", () => {
  it("passes the nodes that the simulated packet and its reply pass", () => {
    fc.assert(
      fc.property(clusters(), (cluster) => {
        const objects = objectsOf(cluster);
        const plane = new DataPlane(cluster, (host) => planAt(host, cluster, objects).state);
        const mesh = new TracedMesh(planInput("", { ...objects, options: cluster.options }));
        for (const from of cluster.hosts) {
          for (const to of cluster.hosts) {
            const trace = tracePath(mesh, mesh.addressTerminal(podOf(from)), mesh.addressTerminal(podOf(to)));
            const passed = [trace?.request, trace?.reply].map((path) =>
              path?.hops.slice(1).map((hop) => hop.from.name),
            );
            const sent = [plane.send(from, podOf(from), podOf(to)), plane.send(to, podOf(to), podOf(from))];
            assert.deepEqual(
              passed,
              sent.map(({ hops }) => hops),
              JSON.stringify(trace),
            );
            assert.equal(trace?.reachable, true);
          }
        }
      }),
      runs(100),
    );
  });
});
