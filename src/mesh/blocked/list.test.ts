import assert from "node:assert/strict";
import test from "node:test";
import { addressAt, makePrefix } from "../../ip/index.ts";
import { removeApiServerRoutes } from "../changes/startup.ts";
import {
  address,
  type InputSketch,
  K2,
  laptopPeer,
  NOW,
  node,
  prefix,
  twoLocations,
} from "../fixtures.test-kit.ts";
import { BLOCKED_METRIC } from "../names.ts";
import { plan, problems, set } from "../plan/plan.test-kit.ts";
import type { Plan } from "../plan/plan.ts";
import { type BlockList, EMPTY_BLOCK_LIST, MAX_BLOCKED_RANGES } from "./list.ts";
import { recoverBlockList } from "./recover.ts";
import { addReleaseRequests, MAX_RELEASE_REQUESTS, readReleaseRequests } from "./release-requests.ts";

const GONE = "10.244.7.0/24";

type Step = InputSketch & { readonly release?: string };

function planWith(list: BlockList, { release, ...sketch }: Step = {}, host = "a1"): Plan {
  return plan(host, { ...sketch, blocked: { list, requests: readReleaseRequests(release).requests } });
}

/** Plans each step with the list of the one before. */
function after(...steps: Step[]): Plan {
  const [first, ...rest] = steps;
  return rest.reduce(({ blocked }, step) => planWith(blocked.list, step), planWith(EMPTY_BLOCK_LIST, first));
}

function withNodes(...podCIDRs: string[]): Step {
  const more = podCIDRs.map((podCIDR, i) => node({ name: `n${i}`, location: "C", podCIDR }));
  return { nodes: [...twoLocations(), ...more] };
}

const withPeer = (...allowedIPs: string[]): Step => ({ peers: [laptopPeer({ allowedIPs })] });

const listed = ({ blocked }: Plan) => blocked.list.ranges.map(({ range }) => range.text);

function blockedRoutes({ state }: Plan): string[] {
  return state.routes.flatMap(({ metric, destination }) =>
    metric === BLOCKED_METRIC ? destination.text : [],
  );
}

test("both pod CIDRs of a deleted Node stay in the routes and the firewall", () => {
  const podCIDRs = [GONE, "fd00:7::/64"];
  const nodes = [...twoLocations(), node({ name: "gone", location: "C", podCIDRs })];
  const planned = after({ nodes }, {}, { now: NOW + 10 });
  assert.deepEqual(blockedRoutes(planned), podCIDRs);
  for (const range of podCIDRs) assert.ok(set(planned, "remote_internal").includes(range), range);
  assert.deepEqual(planned.blocked.list.ranges[0]?.since, NOW);
});

test("adjacent ranges merge, and split again when a Node takes a part", () => {
  const four = withNodes("10.244.4.0/24", "10.244.5.0/24", "10.244.6.0/24", GONE);
  assert.deepEqual(listed(after(four, withNodes(GONE), {})), ["10.244.4.0/22"]);
  assert.deepEqual(listed(after(four, {}, withNodes("10.244.5.0/24"))), ["10.244.4.0/24", "10.244.6.0/23"]);
});

test("a Peer or an allowed-location-ip releases the part that it claims, for good", () => {
  const site = (range: string) => ({
    nodes: twoLocations({ b1: { annotations: { "allowed-location-ips": range } } }),
  });
  for (const claim of [withPeer, site]) {
    assert.deepEqual(listed(after(withNodes(GONE), {}, claim("10.244.7.0/25"), {})), ["10.244.7.128/25"]);
    assert.deepEqual(listed(after(withNodes(GONE), {}, claim(GONE), {})), []);
    assert.deepEqual(listed(after(withNodes(GONE), {}, claim("10.244.4.0/22"), {})), []);
  }
});

test("a wider Peer that was there before, or one with a default route, releases nothing", () => {
  const wide = withPeer("10.244.4.0/22");
  assert.deepEqual(blockedRoutes(after({ ...withNodes(GONE), ...wide }, wide, wide)), [GONE]);
  assert.deepEqual(blockedRoutes(after(withNodes(GONE), {}, withPeer("0.0.0.0/0"))), [GONE]);
});

test("removed Peers, allowed-location-ips, internal IPs and absurd pod CIDRs are not kept", () => {
  const annotations = { "allowed-location-ips": "192.168.20.0/24" };
  const sketch = { name: "c", location: "C", endpoint: "192.0.2.1:1", internalIP: "10.0.3.1/24", key: K2 };
  const nodes = [...twoLocations(), node({ ...sketch, podCIDR: "172.0.0.0/8", annotations })];
  assert.deepEqual(after({ nodes, ...withPeer("10.6.0.0/24") }, {}).state, plan("a1").state);
});

test("an absurd pod CIDR suspends the ranges inside it, but does not release them", () => {
  const steps = [withNodes(GONE), {}, withNodes("10.128.0.0/9")];
  assert.deepEqual(blockedRoutes(after(...steps)), []);
  assert.deepEqual(blockedRoutes(after(...steps, {})), [GONE]);
});

test("a connected network, an endpoint, the API server and Services are cut out while the host needs them", () => {
  const range = "10.244.7.0/30";
  const peers = [laptopPeer({ endpoint: { dnsOrIP: { ip: "10.244.7.1" }, port: 1 } })];
  for (const needs of [
    { own: { connected: [prefix("10.244.7.1/32")] } },
    { own: { apiServer: [address("10.244.7.1")] } },
    { own: { deviceEndpoints: [address("10.244.7.1")] } },
    { nodes: twoLocations({ b1: { endpoint: "10.244.7.1:1", lastSeen: 1 } }) },
    { peers },
    { options: { serviceCIDRs: [prefix("10.244.7.1/32")] } },
  ]) {
    const planned = after(withNodes(range), needs);
    assert.deepEqual(blockedRoutes(planned), ["10.244.7.0/32", "10.244.7.2/31"]);
    assert.ok(set(planned, "remote_internal").includes("10.244.7.2/31"));
    assert.deepEqual(blockedRoutes(after(withNodes(range), needs, {})), [range]);
  }
  const inside = { own: { connected: [prefix("10.244.4.0/22")] } };
  assert.deepEqual(blockedRoutes(after(withNodes(GONE), inside)), []);
});

test("an agent that cannot reach the API server cuts its address out of a blocked range", () => {
  const { state } = after(withNodes("10.244.7.0/31"), {});
  const changes = removeApiServerRoutes(state, [address("10.244.7.1")]);
  const texts = [changes?.setRoutes, changes?.removeRoutes].map((routes) =>
    routes?.map(({ destination }) => destination.text),
  );
  assert.deepEqual(texts, [["10.244.7.0/32"], ["10.244.7.0/31"]]);
});

test("beside another CNI, a range gets only a fallback route, which that CNI's own route outranks", () => {
  const options = { compatibility: "flannel", cni: false, local: false } as const;
  const planned = after({ ...withNodes(GONE), options }, { options });
  assert.deepEqual(blockedRoutes(planned), [GONE]);
  assert.ok(!set(planned, "remote_internal").includes(GONE));
});

test("with --local=false, a deleted neighbour's range is left to whatever routed it", () => {
  const options = { local: false };
  const nodes = twoLocations().filter(({ metadata }) => metadata.name === "a1");
  assert.deepEqual(listed(after({ options }, { options, nodes })), ["10.244.2.0/24"]);
});

test("a request releases once, also partly, and does not affect a Node that is deleted later", () => {
  const release = "10.244.7.0/25@1";
  assert.deepEqual(listed(after(withNodes(GONE), {}, { release }, {})), ["10.244.7.128/25"]);
  const again = [withNodes(GONE), { release }, { ...withNodes(GONE), release }, { release }];
  assert.deepEqual(listed(after(...again)), [GONE]);
  assert.deepEqual(listed(after(...again, { release: `${release},0.0.0.0/0@2` })), []);
});

test("a host that is excluded from the mesh keeps a request for later", () => {
  const excluded = { nodes: twoLocations({ a1: { endpoint: "" } }), release: GONE };
  assert.deepEqual(listed(after(withNodes(GONE), {}, excluded)), [GONE]);
  assert.deepEqual(listed(after(withNodes(GONE), {}, excluded, { release: GONE })), []);
});

test("new requests replace the ones that they cover, and the list of requests is bounded", () => {
  const earlier = "10.1.0.0/24@1, nonsense, 10.2.0.0/24@1";
  assert.equal(addReleaseRequests(earlier, [prefix("10.1.0.0/16")], "2"), "10.2.0.0/24@1,10.1.0.0/16@2");
  assert.deepEqual(readReleaseRequests(earlier).invalid, ["nonsense"]);
  const many = Array.from({ length: 40 }, (_, i) => prefix(`10.${i}.0.0/24`));
  assert.equal(addReleaseRequests("", many, "1").split(",").length, MAX_RELEASE_REQUESTS);
});

test("a full list evicts its oldest range, and reports that", () => {
  const pool = prefix("172.16.0.0/12");
  const ranges = Array.from({ length: MAX_BLOCKED_RANGES }, (_, i) => ({
    range: makePrefix(addressAt(pool, i * 512) ?? assert.fail(), 24),
    since: i === 5 ? 1 : 2,
  }));
  const full = planWith({ ...EMPTY_BLOCK_LIST, ranges }, withNodes(GONE));
  assert.ok(!problems(full).includes("Host a1: block-list-full"));
  const planned = planWith(full.blocked.list);
  assert.deepEqual(problems(planned), ["Host a1: block-list-full"]);
  assert.deepEqual([listed(planned).length, planned.blocked.list.evicted], [MAX_BLOCKED_RANGES, 1]);
  assert.ok(listed(planned).includes(GONE) && !listed(planned).includes("172.16.10.0/24"));
});

test("without a file, the kernel's routes give the pod CIDRs but not the old subnet or Peers' networks", () => {
  const peers = [
    laptopPeer({ allowedIPs: ["10.6.0.0/24"] }),
    { metadata: { name: "keyless" }, spec: { allowedIPs: ["10.7.0.0/24"] } },
  ];
  const neighbour = node({
    name: "a3",
    location: "A",
    internalIP: "10.0.1.3/24",
    endpoint: "10.0.1.3:1",
    key: K2,
    podCIDR: "10.244.9.0/24",
  });
  const nodes = [...(withNodes(GONE).nodes ?? []), neighbour];
  for (const host of ["a1", "a2"]) {
    const { state } = plan(host, { nodes, peers, options: { subnet: prefix("10.9.0.0/16") } });
    const planned = planWith(recoverBlockList(EMPTY_BLOCK_LIST, state), {}, host);
    assert.deepEqual(listed(planned), [GONE, "10.244.9.0/24"], host);
  }
});

test("the halves of add-on mode are recovered as one range", () => {
  const options = { compatibility: "flannel", cni: false, local: false } as const;
  const { state } = plan("a1", { ...withNodes(GONE), options });
  assert.deepEqual(listed(planWith(recoverBlockList(EMPTY_BLOCK_LIST, state), { options })), [GONE]);
});
