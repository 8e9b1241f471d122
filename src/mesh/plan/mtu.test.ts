import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { applyChanges } from "../changes/apply.test-kit.ts";
import { diffHost, isEmptyChange } from "../changes/diff.ts";
import {
  address,
  type InputSketch,
  KP,
  key,
  laptopPeer,
  learned,
  NOW,
  node,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { autoMtu, podBridgeMtu } from "./mtu.ts";
import { plan, problems } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

const B1 = "203.0.113.1";

/** Plans a1 with these route MTUs by endpoint address. All other routes have 1500. */
function planWith(mtus: Readonly<Record<string, number>>, sketch: InputSketch = {}): Plan {
  return plan("a1", {
    ...sketch,
    own: {
      ...sketch.own,
      pathMtus: (all) => all.map(({ text }) => ({ link: "eth1", mtu: mtus[text] ?? 1500 })),
    },
  });
}

function routeMtus({ state }: Pick<Plan, "state">): Record<string, number> {
  return Object.fromEntries(
    state.routes.flatMap(({ destination, mtu }) => (mtu ? [[destination.text, mtu]] : [])),
  );
}

function dualStackLaptop(ip: string): InputSketch {
  return {
    peers: [laptopPeer({ allowedIPs: ["10.5.0.1/32", "fd00:5::1/128"], endpoint: { ip, port: 51820 } })],
  };
}

test("the link leaves room for either family, and never goes below 1280", () => {
  assert.deepEqual([undefined, 9001, 1450, 1300, 68, 0].map(autoMtu), [1420, 8921, 1370, 1280, 1280, 1280]);
});

test("paths that fit the link change nothing", () => {
  assert.deepEqual(planWith({ [B1]: 1480 }).state, plan("a1").state);
});

test("a small route to one endpoint lowers the routes to that location, including its tunnel address", () => {
  const planned = planWith({ [B1]: 1400 }, dualStackLaptop("192.0.2.7"));
  assert.deepEqual(routeMtus(planned), { "10.244.2.0/24": 1320, "10.0.2.1/32": 1320, "10.4.0.2/32": 1320 });
  assert.deepEqual([planned.state.mesh?.mtu, planned.state.cni?.mtu, problems(planned)], [1420, 1420, []]);
});

test("the link and the pods follow a small path that all other locations share, also on a follower", () => {
  const { state } = planWith({ [B1]: 1400 });
  assert.deepEqual([state.mesh?.mtu, state.cni?.mtu, routeMtus({ state })], [1320, 1320, {}]);
  const path = { link: "eth1", mtu: 1400 };
  assert.equal(plan("a2", { own: { pathMtus: (all) => all.map(() => path) } }).state.cni?.mtu, 1320);
  const tiny = planWith({ [B1]: 1280 });
  assert.deepEqual([tiny.state.mesh?.mtu, routeMtus(tiny)["10.244.2.0/24"]], [1280, 1216]);
});

test("the link keeps its MTU while the only location on a large path is down", () => {
  const c1 = {
    name: "c1",
    location: "C",
    endpoint: "192.0.2.1:51820",
    podCIDR: "10.244.3.0/24",
    key: key(9),
  };
  const planned = planWith(
    { [B1]: 1400 },
    { nodes: [...twoLocations(), node({ ...c1, lastSeen: NOW - 600 })] },
  );
  assert.deepEqual([planned.state.mesh?.device.peers.length, planned.state.mesh?.mtu], [1, 1420]);
});

test("a laptop that roams onto a small path lowers only its own routes", () => {
  const sketch = { peers: [laptopPeer()], own: { learned: [learned(KP, "192.0.2.7:4000", 5)] } };
  assert.deepEqual(routeMtus(planWith({ "192.0.2.7": 1380 }, sketch)), { "10.5.0.1/32": 1300 });
});

test("a route avoids the size at which a full batch of wireguard-go exceeds the kernel's GSO limit", () => {
  const sketch = { peers: [laptopPeer()], own: { learned: [learned(KP, "192.0.2.7:4000", 5)] } };
  const mtus = [1456, 1460, 1472, 1473].map((path) => routeMtus(planWith({ "192.0.2.7": path }, sketch)));
  assert.deepEqual(mtus.flatMap(Object.values), [1376, 1376, 1376, 1393]);
});

test("an underlay too small for 1280 lowers IPv4 routes, keeps IPv6 at 1280, and is reported", () => {
  const planned = planWith({ "192.0.2.7": 1280 }, dualStackLaptop("192.0.2.7"));
  assert.deepEqual(routeMtus(planned), { "10.5.0.1/32": 1216, "fd00:5::1/128": 1280 });
  assert.deepEqual(problems(planned), ["Host a1: underlay-mtu-too-small"]);
});

test("padded packets fit every path, or the path is reported and the MTU stays valid", () => {
  const endpoints = fc.constantFrom(["192.0.2.7", 60] as const, ["2001:db8::7", 80] as const);
  fc.assert(
    fc.property(fc.integer({ min: 0, max: 1600 }), endpoints, (path, [ip, overhead]) => {
      const planned = planWith({ [ip]: path }, dualStackLaptop(ip));
      const { "10.5.0.1/32": ipv4 = 1420, "fd00:5::1/128": ipv6 = 1420 } = routeMtus(planned);
      const fits = (mtu: number) => Math.min(1420, Math.ceil(mtu / 16) * 16) + overhead <= path;
      assert.ok(ipv4 >= 576 && ipv6 >= 1280);
      assert.ok(fits(ipv4) || ipv4 === 576);
      assert.equal(fits(ipv6), planned.problems.length === 0);
    }),
    { numRuns: 300 },
  );
});

test("jumbo frames stop at a public endpoint, unless its route states an MTU", () => {
  const jumbo = (isExplicit: boolean, sketch: InputSketch = {}) =>
    plan("a1", {
      ...sketch,
      own: { mtu: 8920, pathMtus: (all) => all.map(() => ({ link: "eth0", mtu: 9000, isExplicit })) },
    });
  assert.deepEqual(routeMtus(jumbo(false)), {
    "10.244.2.0/24": 1420,
    "10.0.2.1/32": 1420,
    "10.4.0.2/32": 1420,
  });
  assert.equal(jumbo(false).state.cni?.mtu, 8920);
  assert.deepEqual([jumbo(true).state.mesh?.mtu, routeMtus(jumbo(true))], [8920, {}]);
  const mixed = jumbo(false, {
    ...dualStackLaptop("2001:db8::7"),
    nodes: twoLocations({ b1: { endpoint: "172.16.0.1:51820" } }),
  });
  assert.deepEqual(
    [mixed.state.mesh?.mtu, routeMtus(mixed)],
    [8920, { "10.5.0.1/32": 1408, "fd00:5::1/128": 1408 }],
  );
});

test("a discovered MTU lowers the routes of its tunnel, but not the link or the pods", () => {
  const discoveredMtus = new Map([["10.244.2.0/24", 1216]]);
  for (const planned of [
    planWith({}, { own: { discoveredMtus } }),
    plan("a1", { own: { discoveredMtus } }),
  ]) {
    assert.deepEqual(routeMtus(planned), { "10.244.2.0/24": 1216, "10.0.2.1/32": 1216, "10.4.0.2/32": 1216 });
    assert.deepEqual([planned.state.mesh?.mtu, planned.state.cni?.mtu, problems(planned)], [1420, 1420, []]);
  }
});

test("a discovered MTU below 1280 is reported if the tunnel carries IPv6", () => {
  const own = { discoveredMtus: new Map([["10.5.0.1/32", 1216]]) };
  const planned = planWith({}, { ...dualStackLaptop("192.0.2.7"), own });
  assert.deepEqual(routeMtus(planned), { "10.5.0.1/32": 1216, "fd00:5::1/128": 1280 });
  assert.deepEqual(problems(planned), ["Host a1: underlay-mtu-too-small"]);
});

test("every part of a split range gets the MTU of its tunnel", () => {
  const b1 = { endpoint: "172.16.0.1:51820", annotations: { "allowed-location-ips": "172.16.0.0/24" } };
  const { state } = planWith(
    { "172.16.0.1": 1400 },
    { nodes: twoLocations({ b1 }), peers: [laptopPeer({ endpoint: { ip: "192.0.2.7", port: 1 } })] },
  );
  const parts = state.routes.filter(
    ({ link, destination }) => link === "mesh" && destination.text.startsWith("172.16."),
  );
  assert.deepEqual(
    parts.map(({ mtu }) => mtu),
    Array(8).fill(1320),
  );
});

test("a follower reports a location link below 1280", () => {
  const location = { address: address("10.0.1.2"), mtu: 1200 };
  const planned = plan("a2", { own: { location, pathMtus: () => [] } });
  assert.deepEqual(problems(planned), ["Host a2: underlay-mtu-too-small"]);
});

test("the IPIP link keeps a valid MTU on the smallest location link", () => {
  const own = { location: { address: address("10.0.1.2"), mtu: 68 } };
  assert.equal(plan("a2", { own, options: { encapsulate: "always" } }).state.tunnel?.mtu, 68);
});

test("a changed path replaces the routes once, in both directions", () => {
  const stateAt = (mtu: number) => planWith({ [B1]: mtu }, dualStackLaptop("192.0.2.7")).state;
  const [wide, narrow] = [stateAt(1500), stateAt(1400)];
  for (const [from, to] of [
    [wide, narrow],
    [narrow, wide],
  ] as const) {
    const changes = diffHost(to, from, { now: NOW });
    assert.ok(changes.setRoutes.length >= 2);
    assert.ok(isEmptyChange(diffHost(to, applyChanges(from, changes), { now: NOW })));
  }
});

test("the pod bridge follows the MTU, but never exceeds what a running pod accepts", () => {
  const bridge = (mtu: number, current: number, smallestPort: number) =>
    podBridgeMtu({ mtu, learned: [], podBridge: { mtu: current, smallestPort } });
  assert.equal(bridge(1320, 1420, 1420), 1320);
  assert.equal(bridge(1420, 1320, 1420), 1420);
  assert.equal(bridge(1420, 1320, 1320), 1320);
  assert.equal(bridge(1420, 1320, Number.POSITIVE_INFINITY), 1420);
  assert.equal(bridge(1420, 1420, 1000), 1280, "one odd port must not remove IPv6 from the bridge");
  assert.equal(podBridgeMtu({ mtu: 1420, learned: [] }), undefined);
});
