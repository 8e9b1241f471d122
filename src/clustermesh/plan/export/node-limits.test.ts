import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { A, A1, A2, B, node, pair, peersOf, planInput } from "../plan.test-kit.ts";
import { planClusters } from "../plan.ts";
import { truncateNode } from "./node-limits.ts";

const entries = Array.from({ length: 1_000_000 }, (_, i) => `"${i}":{"IP":"203.0.113.7","Port":1}`);
const HUGE = node({ ...A1, annotations: { "discovered-endpoints": `{${entries.join()}}` } });
const MANY = node({
  ...A1,
  internal: Array.from({ length: 5_000 }, (_, i) => `172.16.${i >> 8}.${i & 255}`),
});

describe("Node size limits", () => {
  const warningsFor = (...nodes: (typeof HUGE)[]) => {
    const [a] = planClusters(planInput({ a: { ...A, nodes }, b: B })).meshes.get("kilo/mesh")?.members ?? [];
    return a?.warnings.map(({ reason, message }) => `${reason}: ${message}`);
  };

  it("report an annotation with a million entries", () => {
    assert.deepEqual(warningsFor(HUGE, node(A2)), [
      'NodeTooLarge: node "a1": annotation "kilo.squat.ai/discovered-endpoints" is longer than 256 KiB and is ignored',
    ]);
  });

  it("report thousands of addresses, and route only sixteen of them", () => {
    assert.deepEqual(warningsFor(MANY), [
      'NodeTooLarge: node "a1": more than 16 addresses of type InternalIP; the rest are ignored',
    ]);
    const [peer] = peersOf(pair(planInput({ a: { ...A, nodes: [MANY] }, b: B }), "a", "b"));
    assert.equal(peer?.allowedIPs.filter((text) => text.startsWith("172.16.")).length, 16);
  });

  it("truncate an oversized Node without losing the warning", () => {
    for (const large of [HUGE, MANY]) {
      const small = truncateNode(large);
      assert.ok(JSON.stringify(small).length < 600_000);
      assert.deepEqual(warningsFor(small), warningsFor(large));
    }
  });

  it("leave a normal Node unchanged", () => {
    const real = node(A1);
    assert.equal(truncateNode(real), real);
    assert.deepEqual(warningsFor(real), []);
  });
});
