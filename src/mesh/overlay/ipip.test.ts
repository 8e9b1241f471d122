import assert from "node:assert/strict";
import test from "node:test";
import { parseAddress } from "../../ip/index.ts";
import { type InputSketch, NOW, planInput, twoLocations } from "../fixtures.test-kit.ts";
import type { MeshOptions } from "../options.ts";
import { plan, set } from "../plan/plan.test-kit.ts";
import { planHost } from "../plan/plan.ts";

const ALWAYS = { encapsulate: "always" } as const;

test("a host gets an IPIP link at its internal IP only if it can use one", () => {
  const tunnel = (options: Partial<MeshOptions>, sketch: InputSketch = {}) =>
    planHost(planInput("a2", { ...sketch, options: { encapsulate: "always", ...options } })).state.tunnel;
  const { local, addresses } = tunnel({}) ?? {};
  assert.deepEqual([local?.text, addresses?.map(({ text }) => text)], ["10.0.1.2", ["10.244.1.1/32"]]);
  assert.equal(tunnel({ encapsulate: "never" }), undefined);
  assert.equal(tunnel({ granularity: "full" }), undefined, "all traffic between nodes uses WireGuard");
  assert.equal(tunnel({}, { nodes: twoLocations({ a2: { internalIP: "" } }) }), undefined);
});

test("IPv6 traffic is not encapsulated", () => {
  const v6 = (n: number) => ({ internalIP: `fd00:1::${n}/64`, podCIDR: `fd00:244:${n}::/64` });
  const nodes = twoLocations({ a1: v6(1), a2: v6(2) });
  const { state } = planHost(planInput("a2", { nodes, options: { encapsulate: "always" } }));
  assert.equal(state.tunnel, undefined);
  const links = new Set(state.routes.map(({ link }) => link));
  assert.ok(links.has("private") && !links.has("tunnel"));
});

test("a host with an IPv6 internal IP has no IPIP link and no routes over it", () => {
  const nodes = twoLocations({ a2: { internalIP: "fd00:1::2/64" } });
  for (const encapsulate of ["always", "crosssubnet"] as const) {
    const { state } = plan("a2", { nodes, options: { encapsulate } });
    assert.equal(state.tunnel, undefined);
    assert.ok(state.routes.every(({ link }) => link !== "tunnel"));
  }
});

test("the IPIP MTU leaves room for the outer header on the local network", () => {
  const mtu = (location: number) =>
    plan("a2", { options: ALWAYS, own: { mtu: 1420, location: { address: at("10.0.1.2"), mtu: location } } })
      .state.tunnel?.mtu;
  assert.deepEqual([mtu(1500), mtu(1400)], [1420, 1380]);
});

test("IPIP uses the host's own address if the internal IP belongs to a NAT router", () => {
  const own = { addresses: [at("172.16.0.2")], location: { address: at("172.16.0.2"), mtu: 1500 } };
  const planned = plan("a2", { options: ALWAYS, own });
  assert.equal(planned.state.tunnel?.local?.text, "172.16.0.2");
  assert.ok(set(planned, "location_nodes").includes("172.16.0.2/32"));
});

test("pods are masqueraded towards a stale neighbour, which may have lost its routes to them", () => {
  const nodes = twoLocations({ a1: { lastSeen: NOW - 3600 } });
  const keeps = (encapsulate: MeshOptions["encapsulate"]) =>
    set(plan("a2", { nodes, options: { encapsulate } }), "keep_source").includes("10.0.1.1/32");
  assert.deepEqual([keeps("always"), keeps("crosssubnet"), keeps("never")], [false, false, false]);
  assert.ok(
    !set(plan("a2", { nodes, options: { granularity: "cross" } }), "keep_source").includes("10.0.1.1/32"),
  );
  assert.ok(
    set(plan("a2", { options: ALWAYS }), "keep_source").includes("10.0.1.1/32"),
    "a live neighbour has an IPIP route",
  );
});

test("a host that is excluded from the mesh still filters IPIP packets", () => {
  const planned = plan("a2", { nodes: twoLocations({ a2: { podCIDR: "" } }), options: ALWAYS });
  assert.equal(planned.ready, false);
  assert.equal(planned.state.firewall?.guardsTunnel, true);
  assert.ok(set(planned, "location_nodes").includes("10.0.1.1/32"));
});

function at(text: string) {
  return parseAddress(text) ?? assert.fail();
}
