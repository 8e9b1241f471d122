import assert from "node:assert/strict";
import test from "node:test";
import { containsAddress } from "../../ip/index.ts";
import { ANNOTATIONS } from "../facts/annotations.ts";
import { address, type InputSketch, laptopPeer, NOW, prefix, twoLocations } from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { plan, problems, routes, set, unreachable } from "../plan/plan.test-kit.ts";

const SITE = "192.168.20.0/24";
const STALE = NOW - 100;

function site(lastSeen: number, ranges = SITE, more: Parameters<typeof twoLocations>[0] = {}): NodeObject[] {
  return twoLocations({
    ...more,
    b1: { lastSeen, annotations: { "allowed-location-ips": ranges }, ...more.b1 },
  });
}

/** Whether the host has a fallback route for the range, and whether the firewall restricts it. */
function protection(sketch: InputSketch, range = SITE, host = "a1") {
  const planned = plan(host, sketch);
  return [unreachable(planned).includes(range), set(planned, "remote_internal").includes(range)];
}

test("the allowed-location-ips of a site that is down are blocked like its pod CIDR", () => {
  const nodes = site(STALE, `${SITE}, fd20::/64`);
  for (const host of ["a1", "a2"])
    for (const range of ["10.244.2.0/24", SITE, "fd20::/64"])
      assert.deepEqual(protection({ nodes }, range, host), [true, true], `${host} ${range}`);
  assert.deepEqual(plan("a1", { nodes }).blocked.locationIPs, [prefix(SITE), prefix("fd20::/64")]);
});

test("while the site is up, a fallback route covers a change of leader, and other routes keep working", () => {
  for (const host of ["a1", "a2"])
    assert.deepEqual(protection({ nodes: site(NOW) }, SITE, host), [true, false]);
  assert.deepEqual(plan("a1", { nodes: site(NOW) }).blocked.locationIPs, []);
});

test("the flag and the annotation each opt out", () => {
  const annotated = (value: string) =>
    site(STALE).map(({ metadata, ...rest }) => {
      const annotations = { ...metadata.annotations, [ANNOTATIONS.blockLocationIPs]: value };
      return { ...rest, metadata: metadata.name === "b1" ? { ...metadata, annotations } : metadata };
    });
  assert.deepEqual(protection({ nodes: site(STALE), options: { blockLocationIPs: false } }), [false, false]);
  assert.deepEqual(protection({ nodes: annotated("false") }), [false, false]);
  assert.deepEqual(protection({ nodes: annotated("flase") }), [true, true]);
  assert.ok(problems(plan("a1", { nodes: annotated("flase") })).includes("Node b1: annotation-invalid"));
});

test("a location never blocks its own networks", () => {
  const own = { a2: { lastSeen: STALE, annotations: { "allowed-location-ips": SITE } } };
  assert.deepEqual(protection({ nodes: twoLocations(own) }), [false, false]);
  assert.deepEqual(protection({ nodes: site(STALE, SITE, own) }), [false, false]);
  for (const network of [SITE, "192.168.0.0/16"])
    assert.deepEqual(protection({ nodes: site(STALE), own: { connected: [prefix(network)] } }), [
      false,
      false,
    ]);
});

test("a connected network inside the range stays reachable", () => {
  const planned = plan("a1", { nodes: site(STALE), own: { connected: [prefix("192.168.20.0/25")] } });
  assert.ok(unreachable(planned).includes(SITE), "the kernel's own route is more specific");
  assert.deepEqual(set(planned, "remote_internal").at(-1), "192.168.20.128/25");
});

test("with the API server or an endpoint inside, pods are blocked from the rest and the host from nothing", () => {
  const needed = address("192.168.20.1");
  for (const sketch of [
    { nodes: site(STALE), own: { apiServer: [needed] } },
    { nodes: site(STALE, SITE, { b1: { endpoint: "192.168.20.1:51820" } }) },
  ]) {
    const planned = plan("a1", sketch);
    const { routes: all, firewall } = planned.state;
    const blocked = [...all.map(({ destination }) => destination), ...(firewall?.sets.remote_internal ?? [])];
    assert.ok(!blocked.some((range) => containsAddress(range, needed)));
    assert.ok(set(planned, "remote_internal").includes("192.168.20.128/25"));
    assert.ok(
      all.some(({ table, destination }) => table === 1107 && destination.text === "192.168.20.128/25"),
    );
    assert.ok(!unreachable(planned).some((text) => text.startsWith("192.168.20.")));
  }
});

test("a stale node cannot block a default route, or a part of a pod CIDR or of a Peer's network", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.6.0.0/16"] })];
  const claiming = plan("a1", { nodes: site(STALE, "0.0.0.0/0, 10.244.1.0/25, 10.6.1.0/24"), peers });
  const plain = plan("a1", { nodes: site(STALE, ""), peers });
  assert.deepEqual([unreachable(claiming), routes(claiming)], [unreachable(plain), routes(plain)]);
});
