/** Planning must not take quadratic time. */
import assert from "node:assert/strict";
import test from "node:test";
import { publicKeyFromBytes } from "../../wireguard/index.ts";
import type { Granularity } from "../facts/annotations.ts";
import { node, planInput } from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { planHost } from "./plan.ts";

/** Four times the nodes take 4.5 times as long at n log n and 16 times at n². The limit allows for noise. */
const MAX_RATIO = 9;

function manyNodes(count: number): NodeObject[] {
  return Array.from({ length: count }, (_, i) => {
    const bytes = new Uint8Array(32).fill(1);
    bytes[0] = i & 255;
    bytes[1] = i >> 8;
    return node({
      name: `node-${i}`,
      location: `location-${i % 40}`,
      endpoint: `198.51.${i >> 8}.${i & 255}:51820`,
      internalIP: `10.${128 + (i >> 8)}.${i & 255}.1/24`,
      podCIDR: `10.${i >> 8}.${i & 255}.0/24`,
      key: publicKeyFromBytes(bytes) ?? assert.fail("a key"),
      annotations: { "allowed-location-ips": `172.${16 + (i >> 8)}.${i & 255}.0/24` },
    });
  });
}

/** Measures one plan in CPU milliseconds, so that other load on the machine does not count. */
function timeOf(nodes: NodeObject[], granularity: Granularity): number {
  const before = process.cpuUsage();
  const plan = planHost(planInput("node-7", { nodes, options: { granularity } }));
  assert.equal(plan.counts.nodes, nodes.length);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1000;
}

/** Small and large runs alternate so that noise affects both, and the fastest run of each size counts. */
const MAX_ROUNDS = 8;

for (const granularity of ["location", "full", "cross"] as const) {
  test(`planning time grows less than quadratically with granularity ${granularity}`, () => {
    const [few, many] = [manyNodes(1_000), manyNodes(4_000)];
    let [small, large] = [Number.POSITIVE_INFINITY, Number.POSITIVE_INFINITY];
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      small = Math.min(small, timeOf(few, granularity));
      large = Math.min(large, timeOf(many, granularity));
      if (round >= 2 && large / small < MAX_RATIO) return;
    }
    assert.fail(`1,000 nodes ${small.toFixed(0)} ms, 4,000 nodes ${large.toFixed(0)} ms`);
  });
}
