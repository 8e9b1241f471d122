/** A mesh with failover: location `a` with a1 to a4, `b` with b1 and b2, and `c` with only c1. */
import assert from "node:assert/strict";
import { key, type NodeSketch, node, planInput, versionWithLevel } from "../../mesh/fixtures.test-kit.ts";
import { type NodeObject, type PlanInput, planHost } from "../../mesh/index.ts";
import { buildMeshView, type MeshView } from "./view.ts";

export const VERSION = versionWithLevel("test");

/** Node a2 has the internal IP 10.1.0.2, the endpoint 203.0.113.12 and the pods 10.42.12.0/24. */
export function meshNode(name: string, overrides: Partial<NodeSketch> = {}): NodeObject {
  const [location = "", position = ""] = name;
  const site = "abc".indexOf(location) + 1;
  return node({
    name,
    location,
    key: key(Number(`${site}${position}`)),
    endpoint: `203.0.113.${site}${position}:51820`,
    internalIP: `10.${site}.0.${position}/24`,
    podCIDR: `10.42.${site}${position}.0/24`,
    version: VERSION,
    ...overrides,
  });
}

export function meshNodes(overrides: Readonly<Record<string, Partial<NodeSketch>>> = {}): NodeObject[] {
  return ["a1", "a2", "a3", "a4", "b1", "b2", "c1"].map((name) => meshNode(name, overrides[name]));
}

export type MeshInput = Partial<Pick<PlanInput, "nodes" | "peers" | "claims">>;

export function topologyAt(hostname: string, input: MeshInput = {}) {
  return planHost(planInput(hostname, { nodes: meshNodes(), ...input })).topology;
}

export function viewAt(hostname: string, input: MeshInput = {}): MeshView {
  return buildMeshView(topologyAt(hostname, input)) ?? assert.fail("no view");
}
