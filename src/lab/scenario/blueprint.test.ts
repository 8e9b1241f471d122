import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { DEMO } from "../demo/scenario.ts";
import { ScenarioError } from "../errors.ts";
import { makeBlueprint } from "./blueprint.ts";
import type { Scenario } from "./scenario.ts";

const API = { kind: "control-plane" } as const;

const TWO_CLUSTERS: Scenario = {
  name: "x",
  clusters: [
    { name: "a", kg: [] },
    { name: "b", kg: [] },
  ],
};

describe("the blueprint of the demo", () => {
  const { hosts, namespaces, links } = makeBlueprint(DEMO);

  test("has the internet, a router for each site, and the hosts", () => {
    assert.deepEqual(
      namespaces.map((namespace) => `${namespace.kind} ${namespace.name}`),
      [
        "internet internet",
        "router north",
        "router south",
        "router home",
        "host north-1",
        "host north-2",
        "host south-1",
        "host south-2",
        "host home-1",
        "host api",
        "host laptop",
      ],
    );
  });

  test("gives cloud hosts a public and a private link, and the host at home only a LAN link", () => {
    const ends = links.map(({ near, far }) => `${near.namespace}/${near.link} ${far.namespace}/${far.link}`);
    assert.deepEqual(ends.slice(0, 3), [
      "internet/home home/wan",
      "internet/north-1 north-1/eth0",
      "north/north-1 north-1/eth1",
    ]);
    assert.ok(ends.includes("home/home-1 home-1/eth0"));
    assert.equal(ends.length, 12);
  });

  test("assigns private addresses from the eleventh address of the LAN", () => {
    const addresses = hosts.map((host) => [host.privateAddress, host.gateway]);
    assert.deepEqual(addresses.slice(0, 2), [
      ["10.1.0.11/24", undefined],
      ["10.1.0.12/24", undefined],
    ]);
    assert.deepEqual(addresses[4], ["192.168.1.11/24", "192.168.1.1"]);
  });

  test("routes only its public address to a host", () => {
    const uplink = links.find((link) => link.far.namespace === "laptop");
    assert.deepEqual(uplink?.near.commands, [
      "link set dev laptop up",
      "route replace 198.51.100.200/32 dev laptop",
    ]);
    assert.deepEqual(uplink?.far.commands, [
      "addr replace 198.51.100.200/32 dev eth0",
      "link set dev eth0 up",
      "route replace default via 192.0.2.1 dev eth0 onlink",
    ]);
  });
});

describe("NAT", () => {
  const withNat = (nat: object): Scenario => ({
    name: "nat",
    places: [
      {
        name: "home",
        lan: "192.168.1.0/24",
        nat: { address: "198.51.100.7", ...nat },
        hosts: [{ name: "h1" }, { name: "h2" }],
      },
    ],
  });
  const rules = (nat: object): string => {
    const router = makeBlueprint(withNat(nat)).namespaces.find((namespace) => namespace.kind === "router");
    return router?.nftables ?? "";
  };

  test("keeps ports unless it is symmetric", () => {
    assert.match(rules({}), /oifname "wan" snat to 198\.51\.100\.7\n/);
    assert.match(rules({ kind: "symmetric" }), /oifname "wan" snat to 198\.51\.100\.7 fully-random\n/);
  });

  test("forwards ports, and applies one-to-one mappings before the general SNAT rule", () => {
    const text = rules({
      forwards: [{ port: 51820, host: "h1" }],
      oneToOne: [{ address: "198.51.100.8", host: "h2" }],
    });
    assert.match(text, /ip daddr 198\.51\.100\.7 udp dport 51820 dnat to 192\.168\.1\.11\n/);
    assert.match(text, /ip daddr 198\.51\.100\.8 dnat to 192\.168\.1\.12\n/);
    assert.ok(
      text.indexOf("ip saddr 192.168.1.12 snat to 198.51.100.8") < text.indexOf("snat to 198.51.100.7"),
    );
  });

  test("routes all public addresses of a router to it", () => {
    const { links } = makeBlueprint(withNat({ oneToOne: [{ address: "198.51.100.8", host: "h2" }] }));
    assert.deepEqual(links[0]?.near.commands.slice(1), [
      "route replace 198.51.100.7/32 dev home",
      "route replace 198.51.100.8/32 dev home",
    ]);
  });

  test("is rejected if it forwards to a host outside its site", () => {
    assert.throws(() => rules({ forwards: [{ port: 1, host: "other" }] }), /has no host other/);
  });
});

describe("IPv6", () => {
  const scenario: Scenario = {
    name: "six",
    places: [
      {
        name: "home",
        lan: "192.168.1.0/24",
        nat: { address: "198.51.100.7" },
        hosts: [{ name: "h1", public6: "2001:db8::11" }],
      },
      { name: "cloud", lan: "10.1.0.0/24", hosts: [{ name: "c1", public6: "2001:db8::21" }] },
    ],
  };
  const { namespaces, links } = makeBlueprint(scenario);
  const off = "net/ipv6/conf/all/disable_ipv6=1";

  test("is disabled on every router if no host has a public IPv6 address", () => {
    const routers = makeBlueprint(DEMO).namespaces.filter(({ kind }) => kind !== "host");
    assert.ok(routers.every(({ sysctls }) => sysctls.includes(off)));
  });

  test("is enabled only on the internet and on routers with an IPv6 host behind them", () => {
    const without = namespaces.filter(({ sysctls }) => sysctls.includes(off));
    assert.deepEqual(
      without.map(({ name }) => name),
      ["cloud"],
    );
  });

  test("gives a host in a site without NAT its own uplink, without IPv4", () => {
    const uplink = links.find((link) => link.far.namespace === "c1");
    assert.deepEqual(uplink?.near.commands, [
      "link set dev c1 up",
      "addr replace fe80::1/64 dev c1 nodad",
      "route replace 2001:db8::21/128 dev c1",
    ]);
    assert.deepEqual(uplink?.far.commands, [
      "link set dev eth0 up",
      "addr replace 2001:db8::21/128 dev eth0 nodad",
      "route replace default via fe80::1 dev eth0",
    ]);
  });

  test("reaches a host behind NAT through its router, which drops unsolicited packets", () => {
    const uplink = links.find((link) => link.far.namespace === "home");
    assert.ok(uplink?.near.commands.includes("route replace 2001:db8::11/128 via fe80::2 dev home"));
    const router = namespaces.find(({ name }) => name === "home");
    assert.ok(router?.commands.includes("route replace 2001:db8::11/128 dev lan"));
    assert.match(
      router?.nftables ?? "",
      /table ip6 router \{[^}]*established,related accept\n *iifname "wan" drop/,
    );
  });
});

describe("a scenario is rejected", () => {
  const cases: Record<string, [Scenario, RegExp]> = {
    "for a name used twice": [
      {
        name: "x",
        hosts: [
          { name: "a", public: "203.0.113.1" },
          { name: "a", public: "203.0.113.2" },
        ],
      },
      /cannot use name a: it is used twice/,
    ],
    "for a name that is too long for a link": [
      { name: "x", hosts: [{ name: "a-very-long-host-name", public: "203.0.113.1" }] },
      /1 to 15 lowercase letters/,
    ],
    "for an address used twice": [
      {
        name: "x",
        hosts: [
          { name: "a", public: "203.0.113.1" },
          { name: "b", public: "203.0.113.1" },
        ],
      },
      /203\.0\.113\.1: it is used twice/,
    ],
    "for a private address outside the LAN": [
      { name: "x", places: [{ name: "p", lan: "10.1.0.0/24", hosts: [{ name: "a", private: "10.2.0.1" }] }] },
      /10\.2\.0\.1 is not in 10\.1\.0\.0\/24/,
    ],
    "for a private address that belongs to the router": [
      { name: "x", places: [{ name: "p", lan: "10.1.0.0/24", hosts: [{ name: "a", private: "10.1.0.1" }] }] },
      /10\.1\.0\.1: it is used twice/,
    ],
    "for a reserved name": [
      { name: "x", hosts: [{ name: "wan", public: "203.0.113.1" }] },
      /cannot use name wan: it is reserved for the lab/,
    ],
    "for a reserved address": [
      { name: "x", hosts: [{ name: "a", public: "192.0.2.1" }] },
      /192\.0\.2\.1: it is reserved for the lab/,
    ],
    "for a LAN of loopback addresses": [
      { name: "x", places: [{ name: "p", lan: "127.0.0.0/24", hosts: [{ name: "a" }] }] },
      /127\.0\.0\.1: it is not routable/,
    ],
    "for a LAN with a public address in it": [
      {
        name: "x",
        places: [{ name: "p", lan: "203.0.113.0/24", hosts: [] }],
        hosts: [{ name: "a", public: "203.0.113.1" }],
      },
      /cannot build site p: its LAN 203\.0\.113\.0\/24 contains the public address 203\.0\.113\.1/,
    ],
    "for a host with the network address": [
      { name: "x", places: [{ name: "p", lan: "10.1.0.0/24", hosts: [{ name: "a", private: "10.1.0.0" }] }] },
      /10\.1\.0\.0: it is the network or broadcast address/,
    ],
    "for a host with the broadcast address": [
      {
        name: "x",
        places: [{ name: "p", lan: "10.1.0.0/24", hosts: [{ name: "a", private: "10.1.0.255" }] }],
      },
      /10\.1\.0\.255: it is the network or broadcast address/,
    ],
    "for more hosts than a LAN has addresses": [
      {
        name: "x",
        places: [
          {
            name: "p",
            lan: "10.1.0.0/27",
            hosts: Array.from({ length: 21 }, (_, at) => ({ name: `h${at}` })),
          },
        ],
      },
      /10\.1\.0\.31: it is the network or broadcast address|10\.1\.0\.0\/27 is full/,
    ],
    "for a host with neither a site nor a public address": [
      { name: "x", hosts: [{ name: "a" }] },
      /it needs a site or a public address/,
    ],
    "for a public IPv6 address that is private": [
      { name: "x", hosts: [{ name: "a", public6: "fd00::1" }] },
      /fd00::1: not a public IPv6 address/,
    ],
    "for a duplicate IPv6 address in another notation": [
      {
        name: "x",
        hosts: [
          { name: "a", public6: "2001:db8::1" },
          { name: "b", public6: "2001:db8:0::1" },
        ],
      },
      /2001:db8:0::1: it is used twice/,
    ],
    "for a host in an unknown cluster": [
      { ...TWO_CLUSTERS, hosts: [{ name: "a", public: "203.0.113.1", cluster: "c", role: API }] },
      /cannot find the cluster of host a: unknown cluster c/,
    ],
    "for a host that specifies none of several clusters": [
      { ...TWO_CLUSTERS, hosts: [{ name: "a", public: "203.0.113.1", role: API }] },
      /cannot find the cluster of host a: no cluster is specified/,
    ],
    "for two control planes of one cluster": [
      {
        ...TWO_CLUSTERS,
        hosts: ["1", "2"].map((n) => ({ name: `a${n}`, public: `203.0.113.${n}`, cluster: "a", role: API })),
      },
      /more than one control plane in cluster a/,
    ],
    "for a LAN without a prefix length": [
      { name: "x", places: [{ name: "p", lan: "10.1.0.0", hosts: [] }] },
      /lan must be an IPv4 prefix/,
    ],
  };
  for (const [name, [scenario, message]] of Object.entries(cases)) {
    test(name, () => {
      assert.throws(
        () => makeBlueprint(scenario),
        (error) => error instanceof ScenarioError && message.test(error.message),
      );
    });
  }
});
