import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { BrokenPath } from "../broken-paths.ts";
import { diagnose } from "./diagnose.ts";
import { type MeshSketch, result, round, simulate } from "./evidence.test-kit.ts";

function broken(name: string, fields: Partial<BrokenPath> = {}): BrokenPath {
  const explanation = { cause: "udp-blocked", message: `${name} is silent`, fix: "Open it." } as const;
  return { kind: "tunnel", to: { kind: "Node", name }, since: 0, ...explanation, ...fields };
}

function findings(reports: Record<string, BrokenPath[]>, sketch: Partial<MeshSketch> = {}): string[] {
  const live = (node: string) => ({ paths: { broken: reports[node] ?? [], omitted: 0 } });
  return diagnose(simulate({ size: 3, live, ...sketch })).findings.map(
    ({ code, objects, cause }) => `${code} ${objects[0]?.name}: ${cause}`,
  );
}

describe("paths that agents report as broken", () => {
  it("are one finding for the node that they share, if no probe tested them", () => {
    assert.deepEqual(findings({ n1: [broken("n3")], n2: [broken("n3")] }, { probes: () => false }), [
      "no-handshake n3: the paths between n3 and n1 and n2 are broken; n1 reports that n3 is silent",
    ]);
  });

  it("yield to a newer probe, whether it fails or not", () => {
    assert.deepEqual(findings({ n1: [broken("n3")] }), []);
    assert.equal(findings({ n1: [broken("n3")] }, { drops: (_from, to) => to === "n3" }).length, 1);
  });

  it("are not hidden by a probe of the other address family", () => {
    const agent = () => ({ probes: [round(result("direct", "n2", true), result("pod", "n2", true))] });
    const hop = (family: 4 | 6) => [broken("n2", { kind: "next-hop", cause: "not-layer-2", family })];
    assert.deepEqual(findings({ n1: hop(4) }, { agent }), []);
    assert.deepEqual(findings({ n1: hop(6) }, { agent }), [
      "pod-traffic-dropped n2: n1 reports that n2 is silent",
    ]);
  });
});
