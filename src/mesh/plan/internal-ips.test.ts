/** `--route-internal-ip=false`, for sites whose own networks already connect the nodes. */
import assert from "node:assert/strict";
import test from "node:test";
import { K3, NOW, twoLocations } from "../fixtures.test-kit.ts";
import { allowedIPs, plan, problems, routes, set } from "./plan.test-kit.ts";

test("internal IPs are not routed through the mesh", () => {
  const planned = plan("a1", { options: { routeInternalIP: false } });
  assert.deepEqual(allowedIPs(planned)[K3], ["10.4.0.2/32", "10.244.2.0/24"]);
  assert.ok(routes(planned).every((route) => !route.startsWith("10.0.2.1")));
  assert.ok(!set(planned, "remote_internal").some((text) => text.endsWith("/32")));
  assert.ok(!set(planned, "keep_source").includes("10.0.2.1/32"));
  assert.deepEqual(planned.problems, []);
});

test("a leader masquerades its location's nodes, because no tunnel accepts their internal IPs", () => {
  const hides = (host: string, routeInternalIP: boolean) =>
    plan(host, { options: { routeInternalIP } }).state.firewall?.hidesNodes;
  assert.deepEqual([hides("a1", false), hides("a2", false), hides("a1", true)], [true, undefined, undefined]);
});

test("a mixed mesh still routes internal IPs and reports the option", () => {
  const planned = plan("a1", {
    nodes: twoLocations({ b1: { kilo: true } }),
    options: { routeInternalIP: false },
  });
  assert.ok(allowedIPs(planned)[K3]?.includes("10.0.2.1/32"));
  assert.deepEqual(problems(planned), ["Option route-internal-ip: option-refused"]);
});

test("a mixed mesh still restricts the internal IP of a stale node", () => {
  const nodes = twoLocations({ a2: { kilo: true }, b1: { lastSeen: NOW - 3600 } });
  const planned = plan("a1", { nodes, options: { routeInternalIP: false } });
  assert.ok(set(planned, "remote_internal").includes("10.0.2.1/32"));
});
