import assert from "node:assert/strict";
import test from "node:test";
import { type InterfaceAddress, isPublic, parseInterfaceAddress } from "../../ip/index.ts";
import { address, prefix } from "../fixtures.test-kit.ts";
import {
  type DiscoveryFacts,
  type DiscoveryLink,
  type DiscoveryOptions,
  discoverAddresses,
} from "./discover-addresses.ts";

function link(name: string, addresses: readonly string[], rest: Partial<DiscoveryLink> = {}): DiscoveryLink {
  const parsed = addresses
    .map((text) => parseInterfaceAddress(text))
    .filter((on): on is InterfaceAddress => on !== undefined);
  return { name, up: true, loopback: name === "lo", addresses: parsed, ...rest };
}

function discover(
  links: readonly DiscoveryLink[],
  facts: Partial<DiscoveryFacts> = {},
  options: DiscoveryOptions = {},
) {
  const found = discoverAddresses({ links, defaultRoute: { link: "eth0" }, ...facts }, options);
  return [found.internalIP?.text, found.external?.text, found.privateLink];
}

const LO = link("lo", ["127.0.0.1/8", "::1/128"]);

test("a hostname that resolves to 127.0.0.1 is ignored", () => {
  const found = discover([LO, link("eth0", ["172.21.0.5/20"])], {
    hostnameAddresses: [address("127.0.0.1")],
  });
  assert.deepEqual(found, ["172.21.0.5/20", "172.21.0.5", "eth0"]);
});

test("a cloud host whose name also resolves to 127.0.1.1 gets its public and private addresses", () => {
  const links = [LO, link("eth0", ["95.216.0.10/32"]), link("ens10", ["10.0.0.3/32"])];
  const hostnameAddresses = [address("127.0.1.1"), address("95.216.0.10")];
  assert.deepEqual(discover(links, { hostnameAddresses }), ["10.0.0.3/32", "95.216.0.10", "ens10"]);
});

test("the announced address beats the Node's InternalIP, which beats the default route's link", () => {
  const links = [LO, link("eth0", ["203.0.113.5/20", "10.19.0.23/16"]), link("eth1", ["10.134.0.4/20"])];
  assert.equal(discover(links)[0], "10.19.0.23/16");
  const nodeInternalIPs = [address("10.134.0.4")];
  assert.deepEqual(discover(links, { nodeInternalIPs }), ["10.134.0.4/20", "203.0.113.5", "eth1"]);
  const announced = { internalIP: [address("10.19.0.23")] };
  assert.equal(discover(links, { nodeInternalIPs, announced })[0], "10.19.0.23/16");
});

test("an announced address that the host no longer has is replaced", () => {
  const announced = { internalIP: [address("10.9.9.9")], endpoint: [address("192.0.2.1")] };
  const links = [LO, link("eth0", ["203.0.113.5/20", "10.19.0.23/16"])];
  assert.deepEqual(discover(links, { announced }), ["10.19.0.23/16", "203.0.113.5", "eth0"]);
});

test("WireGuard, dummy and bridge links are ignored", () => {
  const links = [
    LO,
    link("eth0", ["203.0.113.5/20"]),
    link("vpn", ["10.9.0.1/24"], { kind: "wireguard" }),
    link("blackhole", ["10.9.1.1/24"], { kind: "dummy" }),
    link("mynet", ["10.9.2.1/24"], { kind: "bridge" }),
  ];
  assert.deepEqual(discover(links), [undefined, "203.0.113.5", undefined]);
});

test("docker0 and links that are down are ignored", () => {
  const links = [
    LO,
    link("docker0", ["172.17.0.1/16"]),
    link("eth2", ["10.1.1.1/24"], { up: false }),
    link("eth0", ["10.17.100.16/24"]),
  ];
  assert.deepEqual(discover(links, { announced: { internalIP: [address("172.17.0.1")] } }), [
    "10.17.100.16/24",
    "10.17.100.16",
    "eth0",
  ]);
});

test("an announced internal IP stays on a bridged LAN, and moves the endpoint only if that was announced", () => {
  const links = [LO, link("eth0", ["10.17.100.16/24"]), link("vmbr1", ["10.8.0.2/24"], { kind: "bridge" })];
  const internalIP = [address("10.8.0.2")];
  assert.deepEqual(discover(links, { announced: { internalIP } }), ["10.8.0.2/24", "10.17.100.16", "vmbr1"]);
  assert.equal(discover(links, { announced: { internalIP, endpoint: internalIP } })[1], "10.8.0.2");
});

test("a bridge that carries the default route is used", () => {
  const links = [LO, link("vmbr0", ["10.17.100.16/24"], { kind: "bridge" })];
  assert.equal(discover(links, { defaultRoute: { link: "vmbr0" } })[0], "10.17.100.16/24");
});

test("carrier-grade NAT and benchmarking ranges count as private", () => {
  const results = [
    "172.15.255.1",
    "172.16.0.1",
    "172.31.255.1",
    "172.32.0.1",
    "100.64.0.1",
    "198.18.0.1",
  ].map((ip) => isPublic(address(ip)));
  assert.deepEqual(results, [true, false, false, true, false, false]);
  const links = [LO, link("eth0", ["100.64.3.4/10"])];
  assert.deepEqual(discover(links), ["100.64.3.4/10", "100.64.3.4", "eth0"]);
});

test("--prioritise-private-addresses announces the internal IP as the endpoint", () => {
  const links = [LO, link("eth0", ["198.51.100.1/24", "10.0.1.1/24"])];
  assert.equal(discover(links, {}, { prioritisePrivateAddresses: true })[1], "10.0.1.1");
  assert.equal(discover(links)[1], "198.51.100.1");
});

test("--internal-cidr restricts only the private address", () => {
  const links = [LO, link("eth0", ["203.0.113.5/20", "10.19.0.23/16"]), link("eth1", ["10.134.0.4/20"])];
  const found = discover(links, {}, { internalCIDRs: [prefix("10.134.0.0/16"), prefix("203.0.113.0/24")] });
  assert.deepEqual(found, ["10.134.0.4/20", "203.0.113.5", "eth1"]);
});

test("the result does not depend on the order of links and addresses", () => {
  const links = [
    LO,
    link("eth0", ["10.0.0.10/24", "10.0.0.2/24", "fd00::1/64"]),
    link("eth1", ["10.0.1.1/24"]),
  ];
  const other = [
    link("eth1", ["10.0.1.1/24"]),
    link("eth0", ["fd00::1/64", "10.0.0.2/24", "10.0.0.10/24"]),
    LO,
  ];
  assert.deepEqual(discover(links), ["10.0.0.2/24", "10.0.0.2", "eth0"]);
  assert.deepEqual(discover(other), discover(links));
});

test("a host with only loopback addresses gets no addresses", () => {
  assert.deepEqual(discover([LO], { defaultRoute: undefined }), [undefined, undefined, undefined]);
});

const PUBLIC_UPLINK = link("eth0", ["203.0.113.5/20"]);

for (const [name, kind, privateLink] of [
  ["br-lan", "bridge", "br-lan"],
  ["eth0.40", "vlan", "eth0.40"],
  ["tailscale0", "tun", "tailscale0"],
  ["wg0", "wireguard", "wg0"],
  ["veth7", "veth", "veth7"],
  ["dummy0", "dummy", "eth0"],
  ["lo", undefined, "eth0"],
] as const) {
  test(`the Node's InternalIP is used on ${name}`, () => {
    const links = [PUBLIC_UPLINK, link("eth1", ["10.0.0.2/24"]), link(name, ["10.8.0.2/32"], { kind })];
    const found = discover(links, { nodeInternalIPs: [address("10.8.0.2")] });
    assert.deepEqual(found, ["10.8.0.2/32", "203.0.113.5", privateLink]);
  });
}

test("the Node's InternalIP is ignored on the mesh's own links, on a link that is down, and if it is local", () => {
  const nodeInternalIPs = [address("10.8.0.2"), address("127.0.0.1")];
  for (const other of [
    link("kilo-ipip", ["10.8.0.2/32"], { kind: "ipip" }),
    link("kube-bridge", ["10.8.0.2/24"], { kind: "bridge" }),
    link("tailscale0", ["10.8.0.2/32"], { kind: "tun", up: false }),
  ]) {
    assert.equal(discover([LO, PUBLIC_UPLINK, other], { nodeInternalIPs })[0], undefined);
  }
});

test("a public InternalIP on the loopback becomes the endpoint, unless an inherited one works", () => {
  const links = [link("lo", ["198.51.100.9/32"]), link("eth0", ["10.0.0.2/24"])];
  const facts = { nodeInternalIPs: [address("198.51.100.9")] };
  const inherited = (endpoint: string) => {
    const announced = { endpoint: [address(endpoint)], internalIP: [address("10.0.0.2")] };
    return discover(links, { ...facts, announced, isInherited: true })[1];
  };
  assert.deepEqual(discover(links, facts), ["10.0.0.2/24", "198.51.100.9", "eth0"]);
  assert.equal(inherited("10.0.0.2"), "10.0.0.2");
  assert.equal(inherited("198.51.100.9"), "198.51.100.9");
});

test("an --internal-cidr that matches nothing leaves the endpoint", () => {
  const options = { internalCIDRs: [prefix("172.16.0.0/12")] };
  const links = [LO, link("eth0", ["192.168.1.5/24"]), link("eth1", ["10.0.0.2/24"])];
  assert.deepEqual(discover(links, {}, options), [undefined, "192.168.1.5", undefined]);
  assert.equal(discover(links, { nodeInternalIPs: [address("10.0.0.2")] }, options)[1], "10.0.0.2");
});
