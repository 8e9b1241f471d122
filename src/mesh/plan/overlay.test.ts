import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress } from "../../ip/index.ts";
import { type InputSketch, laptopPeer, NOW, node, twoLocations } from "../fixtures.test-kit.ts";
import type { HostLink } from "../options.ts";
import { drops, plan, problems, routes, unreachable } from "./plan.test-kit.ts";

const FLANNEL = { compatibility: "flannel", cni: false, local: false, encapsulate: "always" } as const;
const CILIUM = { ...FLANNEL, compatibility: "cilium" } as const;

function link(name: string, address?: string, more: Partial<HostLink> = {}): HostLink {
  const addresses = address === undefined ? [] : [parseInterfaceAddress(address) ?? assert.fail(address)];
  return { name, up: true, mtu: 1420, addresses, ...more };
}

const flannel = (hostname: string, sketch: InputSketch = {}) =>
  plan(hostname, { ...sketch, options: { ...FLANNEL, ...sketch.options } });
const toPods = (texts: string[]) => texts.filter((text) => text.startsWith("10.244."));

function withFlannelAnnotation(name: string, key: string, value: string) {
  return twoLocations().map((each) => {
    const annotations = { ...each.metadata.annotations, [`flannel.alpha.coreos.com/${key}`]: value };
    return each.metadata.name === name ? { ...each, metadata: { ...each.metadata, annotations } } : each;
  });
}

describe("routes in add-on mode", () => {
  it("split remote pod CIDRs and their fallbacks, and leave the location's to the CNI", () => {
    const leader = flannel("a1");
    assert.deepEqual(toPods(routes(leader)), [
      "10.244.2.0/25 via 10.4.0.2 mesh src 10.0.1.1",
      "10.244.2.128/25 via 10.4.0.2 mesh src 10.0.1.1",
    ]);
    assert.deepEqual(toPods(unreachable(leader)), [
      "10.244.0.0/24",
      "10.244.1.0/24",
      "10.244.2.0/25",
      "10.244.2.128/25",
    ]);
    assert.equal(leader.state.tunnel, undefined);
  });

  it("lead from a follower to its leader, also for Peers", () => {
    const follower = routes(flannel("a2", { peers: [laptopPeer()] }));
    assert.ok(follower.includes("10.244.2.128/25 via 10.244.0.0 tunnel src 10.0.1.2"));
    assert.ok(follower.includes("10.5.0.1/32 via 10.244.0.0 tunnel src 10.0.1.2"));
  });

  it("use the leader's internal IP with --encapsulate=never", () => {
    for (const options of [FLANNEL, CILIUM]) {
      const follower = plan("a2", { options: { ...options, encapsulate: "never" }, own: { links: [] } });
      assert.ok(routes(follower).includes("10.244.2.0/25 via 10.0.1.1 private"));
      assert.equal(follower.waitingFor, undefined);
    }
  });

  it("take over a neighbour's pods with granularity full, but not with cross", () => {
    const toNeighbour = (granularity: "full" | "cross") =>
      routes(flannel("a1", { options: { granularity } })).filter((text) => text.startsWith("10.244.1."));
    assert.deepEqual([toNeighbour("full").length, toNeighbour("cross").length], [2, 0]);
  });

  it("block a stale remote node, and outrank no route to a neighbour that has no agent yet", () => {
    const joining = { metadata: { name: "a3", annotations: { "kilo.squat.ai/location": "A" } } };
    const nodes = [
      ...twoLocations({ b1: { lastSeen: NOW - 3600 } }),
      { ...joining, spec: { podCIDR: "10.244.3.0/24" } },
    ];
    const blocked = unreachable(flannel("a1", { nodes }));
    assert.ok(blocked.includes("10.244.2.128/25"));
    assert.ok(!blocked.includes("10.244.3.128/25"));
  });

  it("leave a half to a node that has exactly that pod CIDR, and keep a /32 whole", () => {
    const nested = twoLocations({ a1: { podCIDR: "10.244.2.0/25" } });
    assert.ok(!routes(flannel("a1", { nodes: nested })).some((text) => text.startsWith("10.244.2.0/25")));
    const single = [...twoLocations(), node({ name: "c1", location: "C", podCIDR: "10.244.9.1/32" })];
    assert.ok(unreachable(flannel("a1", { nodes: single })).includes("10.244.9.1/32"));
  });

  it("are the same with --local=true", () => {
    assert.deepEqual(flannel("a2", { options: { local: true } }).state, flannel("a2").state);
  });

  it("give neighbours no fallback under Cilium's native routing, which may use the default route", () => {
    const native = plan("a1", { options: CILIUM, own: { links: [link("cilium_host", "10.244.0.9/32")] } });
    assert.ok(!unreachable(native).includes("10.244.1.0/24"));
  });
});

describe("the CNI's link", () => {
  it("may take the packets of Cilium's proxies, which a rule of Cilium's sends there", () => {
    const planned = plan("a2", { options: CILIUM, own: { links: [link("cilium_host", "10.244.1.9/32")] } });
    assert.equal(drops(planned, "host", "10.244.2.5", undefined, "10.244.1.9"), false);
    assert.equal(drops(planned, "host", "10.244.2.5", "private", "10.0.1.254"), true);
  });

  for (const [state, links] of [
    ["does not exist", []],
    ["is down", [link("flannel.1", "10.244.1.0/32", { up: false })]],
    ["has no IPv4 address", [link("flannel.1")]],
  ] as const) {
    it(`is waited for if it ${state}, and traffic stays blocked`, () => {
      const follower = flannel("a2", { own: { links } });
      assert.equal(follower.waitingFor, `waiting for flannel: the link flannel.1 ${state}`);
      assert.deepEqual(routes(follower), []);
      assert.ok(unreachable(follower).includes("10.244.2.0/25"));
      assert.equal(follower.state.firewall?.remoteInternalLink, "tunnel");
    });
  }

  it("gives the firewall its port, beside the addresses that flannel announces in this location", () => {
    const nodes = withFlannelAnnotation("a2", "public-ip", "192.0.2.2");
    const links = [link("flannel.1", "10.244.0.0/32", { port: 4789 })];
    const { firewall } = flannel("a1", { nodes, own: { links } }).state;
    assert.deepEqual(firewall?.overlayPorts, [4789, 8472]);
    assert.ok(firewall?.sets.overlay_direct?.some(({ text }) => text === "192.0.2.2/32"));
  });

  it("gives the IPIP link its address and MTU under Cilium", () => {
    const { tunnel } = plan("a2", {
      options: CILIUM,
      own: { links: [link("cilium_host", "10.244.1.9/32")] },
    }).state;
    assert.deepEqual(
      [tunnel?.local?.text, tunnel?.addresses[0]?.text, tunnel?.mtu],
      ["10.244.1.9", "10.244.1.9/32", 1420],
    );
  });
});

describe("problems with the CNI", () => {
  const reasons = (sketch: InputSketch, ...links: HostLink[]) =>
    problems(plan("a1", { ...sketch, own: { links } })).map((text) => text.replace("Host a1: ", ""));
  const flannelLink = link("flannel.1", "10.244.0.0/32");
  const ciliumLink = (mtu: number) => link("cilium_host", "10.244.0.9/32", { mtu });

  it("are absent with the supported settings", () => {
    assert.deepEqual(reasons({ options: FLANNEL }, flannelLink), []);
    assert.deepEqual(reasons({ options: CILIUM }, ciliumLink(1420), link("cilium_vxlan")), []);
  });

  it("include other backends, VNIs and IPAM modes", () => {
    const hostGateway = { options: FLANNEL, nodes: withFlannelAnnotation("a1", "backend-type", "host-gw") };
    assert.ok(reasons(hostGateway).includes("cni-unsupported"));
    assert.ok(reasons({ options: FLANNEL }, link("flannel.4096")).includes("cni-unsupported"));
    assert.deepEqual(reasons({ options: FLANNEL }, link("flannel.1", "10.9.0.0/32")), ["cni-unsupported"]);
    assert.deepEqual(reasons({ options: CILIUM }, link("cilium_host", "10.9.0.1/32")), ["cni-unsupported"]);
  });

  it("include Cilium's MTU only in tunnel mode", () => {
    assert.deepEqual(reasons({ options: CILIUM }, ciliumLink(1500), link("cilium_vxlan")), [
      "cni-mtu-too-large",
    ]);
    assert.deepEqual(reasons({ options: CILIUM }, ciliumLink(1500)), []);
  });

  it("include a CNI that runs without --compatibility", () => {
    assert.deepEqual(reasons({}, flannelLink), ["cni-compatibility-unset"]);
  });
});
