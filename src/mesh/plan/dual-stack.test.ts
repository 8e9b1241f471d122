import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { applyChanges } from "../changes/apply.test-kit.ts";
import { diffHost, isEmptyChange } from "../changes/diff.ts";
import {
  address,
  type InputSketch,
  K1,
  key,
  NOW,
  node,
  peer,
  planInput,
  prefix,
  versionWithLevel,
} from "../fixtures.test-kit.ts";
import type { NodeObject } from "../objects.ts";
import { TracedMesh, tracePath } from "../trace/index.ts";
import { planAcceptRules } from "./accept-rules.ts";
import { allowedIPs, drops, plan, problems, routes, set, unreachable } from "./plan.test-kit.ts";
import type { Plan } from "./plan.ts";

interface Network {
  /** `global` is dual-stack with global IPv6 addresses. */
  readonly lan?: "ipv4" | "dual" | "global" | "ipv6";
  readonly pods?: "ipv4" | "dual" | "ipv6";
  /** Nodes whose agent is older. */
  readonly older?: readonly string[];
  readonly kilo?: string | undefined;
  readonly withoutVxlan?: string;
  readonly version?: string;
}

const NAMES = ["a1", "a2", "b1", "b2"];

/** Locations A and B with two nodes each, led by a1 and b1. */
function cluster({
  lan = "dual",
  pods = "dual",
  older = [],
  kilo,
  withoutVxlan,
  version: current = versionWithLevel("test"),
}: Network = {}): NodeObject[] {
  return NAMES.map((name, i) => {
    const [site, host] = [Math.floor(i / 2) + 1, (i % 2) + 1];
    const v4 = `10.0.${site}.${host}`;
    const v6 = `${lan === "global" ? "2001:db8" : "fd00"}:${site}::${host}`;
    const [pods4, pods6] = [`10.244.${i}.0/24`, `fd00:42:0:${i + 1}::/64`];
    const podCIDRs = { ipv4: [pods4], dual: [pods4, pods6], ipv6: [pods6] }[pods];
    const addresses = { ipv4: [v4], dual: [v4, v6], global: [v4, v6], ipv6: [v6] }[lan];
    const own = lan === "ipv6" ? `[${v6}]` : v4;
    const version = older.includes(name) ? "0.1.0" : current;
    const object = node({
      name,
      location: name.charAt(0),
      key: key(i + 1),
      endpoint: `${host === 1 ? `198.51.100.${site}` : own}:51820`,
      internalIP: lan === "ipv6" ? `${v6}/64` : `${v4}/24`,
      podCIDR: podCIDRs[0],
      podCIDRs,
      version: name === withoutVxlan ? `${version}+no-vxlan` : version,
      kilo: name === kilo,
    });
    return {
      ...object,
      status: { addresses: addresses.map((address) => ({ type: "InternalIP", address })) },
    };
  });
}

const ALWAYS = { encapsulate: "always" } as const;

function routeTo(planned: Plan, destination: string): string | undefined {
  return routes(planned)
    .find((text) => text.startsWith(`${destination} `))
    ?.slice(destination.length + 1);
}

function addedAddresses({ state }: Plan): string[] {
  return (state.addresses ?? []).map(({ link, address }) => `${link} ${address.text}`);
}

describe("the route to IPv6 Services", () => {
  const serviceRoutes = (name: string, foreign: string[], sketch: InputSketch = {}) => {
    const others = foreign.map((text) => ({
      destination: prefix(text),
      table: 254,
      metric: 0,
      link: "eth0",
    }));
    const own = { foreign: { routes: others, rules: [] } };
    const planned = plan(name, { nodes: cluster({ lan: "ipv4" }), own, ...sketch });
    return routes(planned).filter((text) => /^fd00:(:\/8|96:)/.test(text));
  };

  it("covers the unique local range on a host that has no IPv6 default route", () => {
    assert.deepEqual(serviceRoutes("a1", []), ["fd00::/8 mesh src fd00:42:0:1::1"]);
    // With older agents there is no standby, and so a2 has no tunnels.
    const nodes = cluster({ lan: "ipv4", older: NAMES });
    assert.deepEqual(serviceRoutes("a2", [], { nodes }), ["fd00::/8 private src fd00:42:0:2::1"]);
    assert.deepEqual(serviceRoutes("a2", ["::/0"]), []);
    assert.deepEqual(serviceRoutes("a2", [], { nodes: cluster({ lan: "ipv4", pods: "ipv4" }) }), []);
  });

  it("does not override another program's policy routing", () => {
    const routes = [{ destination: prefix("fd34::/48"), table: 100, metric: 0, link: "eth1" }];
    const rules = [
      { family: 6, priority: 100, from: prefix("fd12::5/128"), table: 100 },
      { family: 6, priority: 32766, table: 254 },
    ] as const;
    const { state } = plan("a1", { nodes: cluster({ lan: "ipv4" }), own: { foreign: { routes, rules } } });
    assert.deepEqual(
      state.rules.filter(({ from }) => from?.text === "fd12::5/128"),
      [],
    );
  });

  it("covers only the Service range if that is known", () => {
    const options = { serviceCIDRs: [prefix("10.96.0.0/12"), prefix("fd00:96::/112")] };
    assert.deepEqual(serviceRoutes("a1", [], { options }), ["fd00:96::/112 mesh src fd00:42:0:1::1"]);
  });
});

describe("next hops without encapsulation", () => {
  it("uses the Nodes' IPv6 InternalIPs, also those of older agents", () => {
    const a2 = plan("a2", { nodes: cluster({ older: NAMES }) });
    assert.equal(routeTo(a2, "fd00:42:0:1::/64"), "via fd00:1::1 private src fd00:42:0:2::1");
    assert.equal(routeTo(a2, "fd00:42:0:3::/64"), "via fd00:1::1 private src fd00:42:0:2::1");
    assert.deepEqual(problems(a2), []);
  });

  it("derives a link-local next hop on an IPv4 network", () => {
    const nodes = cluster({ lan: "ipv4" });
    assert.match(routeTo(plan("a2", { nodes }), "fd00:42:0:4::/64") ?? "", /^via fe80::6b67:a00:101 private/);
    assert.deepEqual(addedAddresses(plan("a1", { nodes })), [
      "private fe80::6b67:a00:101",
      "loopback fd00:42:0:1::1",
    ]);
  });

  it("prefers the link-local next hop if the IPv6 address is on another link", () => {
    const link = (name: string, text: string) => {
      return { name, up: true, mtu: 1500, addresses: [{ address: address(text), length: 24, text }] };
    };
    const own = {
      links: [link("eth0", "2001:db8:1::2"), link("eth1", "10.0.1.2")],
      location: { address: address("10.0.1.2"), mtu: 1500 },
    };
    const a2 = plan("a2", { nodes: cluster({ lan: "global" }), own });
    assert.match(routeTo(a2, "fd00:42:0:1::/64") ?? "", /^via fe80::6b67:a00:101 /);
  });

  it("routes IPv4 pods through an IPv6 gateway on an IPv6 network", () => {
    const a2 = plan("a2", { nodes: cluster({ lan: "ipv6" }) });
    assert.equal(routeTo(a2, "10.244.2.0/24"), "via fd00:1::1 private src 10.244.1.1");
  });

  it("routes a Peer's IPv6 prefix through the leader", () => {
    const peers = [peer("lap", { publicKey: key(80), allowedIPs: ["fd00:5::1/128"] })];
    assert.match(routeTo(plan("a2", { nodes: cluster(), peers }), "fd00:5::1/128") ?? "", /^via fd00:1::1 /);
  });

  it("makes only leaders and standbys forward IPv6 for IPv4 pods on an IPv6 network", () => {
    const forwards = (older: string[]) =>
      ["a1", "a2"].map(
        (name) => plan(name, { nodes: cluster({ pods: "ipv4", lan: "ipv6", older }) }).forwardsIPv6,
      );
    assert.deepEqual(forwards(["b2"]), [true, false]);
    assert.deepEqual(forwards([]), [true, true]);
  });

  it("reports a host that has no routed source for another node's IPv6 internal IP", () => {
    const [a1, a2] = cluster({ pods: "ipv4", lan: "ipv6" });
    const [, , b1] = cluster({ pods: "ipv4", lan: "ipv4" });
    assert.ok(a1 && a2 && b1);
    const reasons = (name: string, nodes: NodeObject[]) =>
      plan(name, { nodes }).problems.map(({ reason }) => reason);
    assert.deepEqual(reasons("b1", [a1, a2, b1]), ["source-address-missing"]);
    assert.deepEqual(reasons("b1", cluster({ pods: "ipv4", lan: "ipv6" })), []);
  });

  it("changes nothing for IPv4 pods on a dual-stack network", () => {
    const dual = plan("a2", { nodes: cluster({ pods: "ipv4" }), options: ALWAYS });
    const single = plan("a2", { nodes: cluster({ pods: "ipv4", lan: "ipv4" }), options: ALWAYS });
    assert.deepEqual(dual.state, single.state);
    assert.equal(dual.forwardsIPv6, false);
  });
});

describe("the internal IP of the other family", () => {
  it("is routed through WireGuard and is the host's source if it is private", () => {
    const b1 = plan("b1", { nodes: cluster() });
    assert.equal(routeTo(b1, "fd00:1::2/128"), "mesh src fd00:2::1");
    assert.ok(allowedIPs(b1)[K1]?.includes("fd00:1::2/128"));
    assert.ok(set(b1, "remote_internal").includes("fd00:1::2/128"));
  });

  for (const [why, network, host] of [
    ["it is global", { lan: "global" }, "2001:db8:1::2/128"],
    ["an older agent would not accept it", { older: ["a2"] }, "fd00:1::2/128"],
  ] as const) {
    it(`is neither routed nor a source if ${why}`, () => {
      const b1 = plan("b1", { nodes: cluster(network) });
      assert.equal(routeTo(b1, host), undefined);
      assert.equal(routeTo(b1, "fd00:42:0:2::/64"), "mesh src fd00:42:0:3::1");
    });
  }
});

describe("encapsulation", () => {
  it("keeps IPv4 in IPIP and sends IPv6 in VXLAN, with a guard for each", () => {
    const a2 = plan("a2", { nodes: cluster({ lan: "ipv4", older: ["b2"] }), options: ALWAYS });
    assert.equal(routeTo(a2, "10.244.2.0/24"), "via 10.0.1.1 tunnel src 10.0.1.2");
    assert.equal(routeTo(a2, "fd00:42:0:3::/64"), "via 10.0.1.1 vxlan src fd00:42:0:2::1");
    const { remoteInternalLink, remoteInternalLink6, guardsVxlan } = a2.state.firewall ?? assert.fail();
    assert.deepEqual([remoteInternalLink, remoteInternalLink6, guardsVxlan], ["tunnel", "vxlan", true]);
    assert.ok(planAcceptRules(a2, "kilo0")?.some(({ only, family }) => only === "vxlan" && family === 4));
  });

  it("fits the VXLAN link into the private link, but not below 1280", () => {
    const mtuOn = (lan: "ipv4" | "ipv6", mtu: number) => {
      const own = { location: { address: address("10.0.1.2"), mtu } };
      return plan("a2", { nodes: cluster({ lan }), options: ALWAYS, own }).state.vxlan?.mtu;
    };
    const mtus = [mtuOn("ipv4", 1500), mtuOn("ipv4", 1400), mtuOn("ipv6", 1400), mtuOn("ipv6", 1280)];
    assert.deepEqual(mtus, [1420, 1364, 1344, 1280]);
  });

  it("does not encapsulate within a subnet with crosssubnet, or towards an older agent", () => {
    const sameSubnet = plan("a2", { nodes: cluster(), options: { encapsulate: "crosssubnet" } });
    const older = plan("a2", { nodes: cluster({ older: ["a1"] }), options: ALWAYS });
    for (const a2 of [sameSubnet, older])
      assert.match(routeTo(a2, "fd00:42:0:3::/64") ?? "", /^via fd00:1::1 private/);
  });

  it("does not send VXLAN to a neighbour that cannot receive it, and gives that neighbour a next hop", () => {
    const a2 = plan("a2", { nodes: cluster({ lan: "ipv4", withoutVxlan: "a1" }), options: ALWAYS });
    assert.match(routeTo(a2, "fd00:42:0:3::/64") ?? "", /^via fe80::6b67:a00:101 private/);
    assert.ok(addedAddresses(a2).includes("private fe80::6b67:a00:102"));
  });

  it("lets the firewall pass packets to a neighbour that is not reached like the leader", () => {
    const nodes = cluster({ lan: "ipv6", pods: "ipv6" });
    const sketch = { endpoint: "[fd00:1::3]:51820", internalIP: "fd00:1::3/64", podCIDR: "fd00:42:0:9::/64" };
    const a2 = plan("a2", {
      nodes: [...nodes, node({ name: "a3", location: "a", key: key(9), ...sketch })],
      options: ALWAYS,
    });
    assert.match(routeTo(a2, "fd00:42:0:9::/64") ?? "", / private /);
    assert.deepEqual(
      [
        drops(a2, "pod", "fd00:42:0:9::5", "private", "fd00:1::3"),
        drops(a2, "pod", "fd00:42:0:3::5", "vxlan"),
        drops(a2, "pod", "fd00:42:0:3::5", "private", "fd00:1::3"),
      ],
      [false, false, true],
    );
  });

  it("converges, and removes the link and the addresses with the IPv6 pod CIDRs", () => {
    const context = { now: NOW, previous: undefined };
    let state: Plan["state"] = { routes: [], rules: [] };
    for (const pods of ["dual", "ipv4"] as const) {
      const desired = plan("a2", { nodes: cluster({ lan: "ipv4", pods }), options: ALWAYS }).state;
      state = applyChanges(state, diffHost(desired, state, context));
      assert.ok(isEmptyChange(diffHost(desired, state, context)));
      assert.deepEqual([state.vxlan, state.addresses].map(Boolean), [pods === "dual", pods === "dual"]);
    }
  });
});

describe("what cannot work is reported", () => {
  it("names an older agent that has no next hop, and keeps its pods unreachable", () => {
    const a1 = plan("a1", { nodes: cluster({ lan: "ipv4", older: ["a2"] }) });
    assert.deepEqual(problems(a1), ["Node a2: pod-cidr-unrouted"]);
    assert.equal(routeTo(a1, "fd00:42:0:2::/64"), undefined);
    assert.ok(unreachable(a1).includes("fd00:42:0:2::/64"));
  });

  it("names the pod CIDR that a mesh with Kilo agents leaves out", () => {
    const a2 = plan("a2", { nodes: cluster({ kilo: "b2" }) });
    assert.deepEqual(problems(a2), ["Host a2: pod-cidr-unrouted"]);
    assert.deepEqual(addedAddresses(a2), []);
  });

  it("warns a follower in add-on mode that IPv6 is not encapsulated", () => {
    const a2 = plan("a2", { nodes: cluster(), options: { ...ALWAYS, compatibility: "flannel", cni: false } });
    assert.deepEqual(problems(a2), ["Host a2: pod-cidr-unrouted"]);
    assert.equal(a2.state.vxlan, undefined);
  });

  it("reports why --vxlan has no effect: a missing module, or a Node of Kilo", () => {
    const version = `${versionWithLevel("test")}+vxlan-probes+vxlan-all-active`;
    const nodes = (kilo?: string) => cluster({ lan: "ipv4", pods: "ipv4", kilo, version });
    assert.deepEqual(problems(plan("a2", { nodes: nodes() })), []);
    const refused = plan("a2", { nodes: nodes(), own: { unavailable: { vxlan: "no module" } } });
    assert.deepEqual(problems(refused), ["Host a2: vxlan-unavailable"]);
    const [problem] = plan("a2", { nodes: nodes("b2") }).problems;
    assert.deepEqual(
      [problem?.reason, /Node b2 has a Kilo agent/.test(problem?.message ?? "")],
      ["vxlan-unavailable", true],
    );
  });

  it("falls back to direct routes without the VXLAN link", () => {
    const a2 = plan("a2", {
      nodes: cluster(),
      options: ALWAYS,
      own: { unavailable: { vxlan: "no module" } },
    });
    assert.match(routeTo(a2, "fd00:42:0:3::/64") ?? "", /^via fd00:1::1 private/);
    assert.deepEqual(problems(a2), ["Host a2: ipv6-unavailable"]);
  });

  it("keeps only the IPv4 routes where IPv6 is disabled", () => {
    const own = { unavailable: { private: "disabled", loopback: "disabled" } };
    for (const name of ["a1", "a2"]) {
      const ipv4 = plan(name, { nodes: cluster({ lan: "ipv4", pods: "ipv4" }) });
      assert.deepEqual(routes(plan(name, { nodes: cluster({ lan: "ipv4" }), own })), routes(ipv4));
    }
  });
});

describe("every pod and node reaches every pod, encrypted between locations", () => {
  const variants: InputSketch["options"][] = [
    ...(["location", "cross", "full"] as const).flatMap((granularity) =>
      (["never", "always"] as const).map((encapsulate) => ({ granularity, encapsulate })),
    ),
    { ...ALWAYS, subnet: prefix("fd00:4::/64") },
    { routeInternalIP: false },
  ];
  for (const lan of ["ipv4", "dual", "global", "ipv6"] as const) {
    for (const pods of ["ipv4", "dual", "ipv6"] as const) {
      it(`with ${pods} pods on a ${lan} network`, () => {
        for (const options of variants) assertConnected(cluster({ lan, pods }), options);
      });
    }
  }

  function assertConnected(nodes: readonly NodeObject[], options: InputSketch["options"]): void {
    const mesh = new TracedMesh(planInput("", { nodes, options: options ?? {} }));
    const pods = nodes.flatMap(({ metadata: { name }, spec }) =>
      (spec?.podCIDRs ?? []).map((text) => {
        return { name, terminal: mesh.addressTerminal(address(text.replace(/0?\/\d+$/, "5"))) };
      }),
    );
    const hosts = NAMES.map((name) => ({ name, terminal: mesh.nodeTerminal(name) ?? assert.fail() }));
    for (const from of [...pods, ...hosts]) {
      for (const to of pods) {
        const trace = tracePath(mesh, from.terminal, to.terminal);
        if (trace === undefined && from.terminal.kind === "pod") continue;
        const what = `${from.terminal.name} to ${to.terminal.name} with ${JSON.stringify({ ...options, subnet: options?.subnet?.text })}`;
        assert.ok(trace?.reachable, `${what}: ${trace?.request.reason ?? trace?.reply?.reason}`);
        if (from.name.charAt(0) === to.name.charAt(0)) continue;
        for (const path of [trace.request, trace.reply])
          assert.ok(
            path?.hops.some(({ encrypted }) => encrypted),
            what,
          );
      }
    }
  }
});

it("reports the Peer whose IPv6 route is left out because the MTU is too small", () => {
  const peers = [peer("lap", { publicKey: key(9), allowedIPs: ["10.5.0.1/32", "fd00:5::1/128"] })];
  const refused = (mtu: number) =>
    problems(plan("a1", { nodes: cluster(), peers, own: { mtu } })).filter((text) => text.startsWith("Peer"));
  assert.deepEqual([refused(1420), refused(1200)], [[], ["Peer lap: route-refused"]]);
});
