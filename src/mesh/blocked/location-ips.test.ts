import assert from "node:assert/strict";
import test from "node:test";
import { containsAddress } from "../../ip/index.ts";
import { ANNOTATIONS } from "../facts/annotations.ts";
import { address, type InputSketch, laptopPeer, NOW, prefix, twoLocations } from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { plan, problems, routes, set, unreachable } from "../plan/plan.test-kit.ts";
import type { Plan } from "../plan/plan.ts";
import { EMPTY_BLOCK_LIST } from "./list.ts";
import { recoverBlockList } from "./recover.ts";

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

/** The addresses of the site that no `unreachable` route of the host covers. */
function reachable(planned: Plan): string[] {
  const blocked = unreachable(planned).map(prefix);
  return Array.from({ length: 256 }, (_, i) => `192.168.20.${i}`).filter(
    (text) => !blocked.some((range) => containsAddress(range, address(text))),
  );
}

test("the allowed-location-ips of a site that is down are blocked like its pod CIDR", () => {
  const nodes = site(STALE, `${SITE}, fd20::/64`);
  for (const host of ["a1", "a2"])
    for (const range of ["10.244.2.0/24", SITE, "fd20::/64"])
      assert.deepEqual(protection({ nodes }, range, host), [true, true], `${host} ${range}`);
  assert.deepEqual(plan("a1", { nodes }).blocked.locationIPs, [prefix(SITE), prefix("fd20::/64")]);
});

test("while the site is up, a fallback route and the barrier cover a change of leader", () => {
  for (const host of ["a1", "a2"])
    assert.deepEqual(protection({ nodes: site(NOW) }, SITE, host), [true, true]);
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

test("the API server, an endpoint or a stale node's address is cut out, and the rest is blocked", () => {
  const needed = address("192.168.20.1");
  for (const sketch of [
    { nodes: site(STALE), own: { apiServer: [needed] } },
    { nodes: site(STALE, SITE, { b1: { endpoint: "192.168.20.1:51820" } }) },
    { nodes: site(STALE, SITE, { b1: { internalIP: "192.168.20.1/24" } }) },
  ]) {
    for (const host of ["a1", "a2"]) {
      const planned = plan(host, sketch);
      assert.deepEqual(reachable(planned), [needed.text], host);
      assert.ok(set(planned, "remote_internal").some((text) => [SITE, "192.168.20.128/25"].includes(text)));
      assert.deepEqual(planned.blocked.locationIPs, [prefix(SITE)]);
    }
  }
});

test("pods cannot use the gap for a stale node's address, but keep the API server", () => {
  const isBlockedForPods = (sketch: InputSketch) =>
    set(plan("a1", sketch), "remote_internal").some((text) =>
      containsAddress(prefix(text), address("192.168.20.1")),
    );
  assert.ok(isBlockedForPods({ nodes: site(STALE, SITE, { b1: { internalIP: "192.168.20.1/24" } }) }));
  assert.ok(!isBlockedForPods({ nodes: site(STALE), own: { apiServer: [address("192.168.20.1")] } }));
});

test("no part covers the Service range or overrides a connected network", () => {
  const options = { serviceCIDRs: [prefix("192.168.20.0/31")] };
  assert.deepEqual(reachable(plan("a1", { nodes: site(STALE), options })), ["192.168.20.0", "192.168.20.1"]);
  const own = { connected: [prefix("192.168.20.0/25")] };
  const planned = plan("a1", { nodes: site(STALE, SITE, { b1: { internalIP: "192.168.20.200/32" } }), own });
  assert.equal(reachable(planned).length, 128 + 1);
});

test("the parts of a live site's split range have fallback routes too", () => {
  const own = { apiServer: [address("192.168.20.1")] };
  assert.deepEqual(reachable(plan("a1", { nodes: site(NOW), own })), ["192.168.20.1"]);
});

test("an agent without its file does not take those parts for the pod CIDRs of deleted Nodes", () => {
  const own = { apiServer: [address("192.168.20.1")] };
  for (const nodes of [site(STALE), site(NOW)]) {
    const list = recoverBlockList(EMPTY_BLOCK_LIST, plan("a1", { nodes, own }).state);
    assert.deepEqual(plan("a1", { nodes, own, blocked: { list, requests: [] } }).blocked.list.ranges, []);
  }
});

test("a stale node cannot block a default route, or a part of a pod CIDR or of a Peer's network", () => {
  const peers = [laptopPeer({ allowedIPs: ["10.6.0.0/16"] })];
  const claiming = plan("a1", { nodes: site(STALE, "0.0.0.0/0, 10.244.1.0/25, 10.6.1.0/24"), peers });
  const plain = plan("a1", { nodes: site(STALE, ""), peers });
  assert.deepEqual([unreachable(claiming), routes(claiming)], [unreachable(plain), routes(plain)]);
});
