import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { planOf } from "../../scenario/file/index.ts";
import { readCounter } from "./convergence.ts";
import { findLeaks } from "./leaks.ts";
import { readAddresses, readDevices, readRoutes, readRules, readSets } from "./parse.ts";
import { readWarnings } from "./problems.ts";

test("parses WireGuard devices and names the peers whose key belongs to an object", () => {
  const text = [
    "kilo0\tOWN=\t51820",
    "kilo0\tB=\t203.0.113.2:51820\t10.244.2.0/24,10.4.0.2/32\t990\t10\t20\t25",
    "kilo0\tA=\t(none)\t(none)\t0\t0\t0\toff",
    "wg0\tOTHER=\t7",
  ].join("\n");
  assert.deepEqual(readDevices(text, new Map([["B=", "b"]]), 1000), [
    {
      link: "kilo0",
      publicKey: "OWN=",
      port: 51820,
      peers: [
        { publicKey: "A=", allowedIPs: [], persistentKeepalive: 0, received: 0, sent: 0 },
        {
          publicKey: "B=",
          name: "b",
          endpoint: "203.0.113.2:51820",
          allowedIPs: ["10.244.2.0/24", "10.4.0.2/32"],
          persistentKeepalive: 25,
          handshakeAge: 10,
          received: 10,
          sent: 20,
        },
      ],
    },
    { link: "wg0", publicKey: "OTHER=", port: 7, peers: [] },
  ]);
});

describe("parsing the output of ip and nft", () => {
  test("omits the loopback link and link-local addresses", () => {
    const inet = { local: "10.1.0.11", prefixlen: 24, scope: "global" };
    const own = { local: "fe80::1", prefixlen: 64, scope: "link" };
    const json = JSON.stringify([
      { ifname: "lo", mtu: 65536, addr_info: [] },
      { ifname: "eth0", mtu: 1500, addr_info: [inet, own] },
    ]);
    assert.deepEqual(readAddresses(json), [{ name: "eth0", mtu: 1500, addresses: ["10.1.0.11/24"] }]);
  });

  test("omits the routes that the kernel adds automatically", () => {
    const json = JSON.stringify([
      { type: "unreachable", dst: "10.4.0.0/16", metric: 4_000_000_000 },
      { dst: "10.244.2.0/24", gateway: "10.4.0.2", dev: "kilo0", prefsrc: "10.1.0.11", table: "1107" },
      { type: "local", dst: "10.1.0.11", dev: "eth0", table: "local" },
      { dst: "fe80::/64", dev: "eth0" },
    ]);
    assert.deepEqual(readRoutes(json), [
      { destination: "10.4.0.0/16", type: "unreachable", metric: 4_000_000_000 },
      { destination: "10.244.2.0/24", via: "10.4.0.2", link: "kilo0", source: "10.1.0.11", table: "1107" },
    ]);
    assert.deepEqual(readRoutes(""), []);
  });

  test("omits the default rules", () => {
    const text =
      "0:\tfrom all lookup local\n10:\tfrom all to 10.1.0.1 lookup 1107\n32766:\tfrom all lookup main\n";
    assert.deepEqual(readRules(text), ["10: from all to 10.1.0.1 lookup 1107"]);
  });

  test("parses every form of set element", () => {
    const elem = [
      "10.1.0.11",
      { prefix: { addr: "10.244.1.0", len: 24 } },
      { range: ["10.0.0.1", "10.0.0.3"] },
      { elem: { val: "10.9.0.1", timeout: 3 } },
      { concat: ["10.8.0.1", 80] },
    ];
    const json = JSON.stringify({
      nftables: [{ metainfo: {} }, { set: { family: "inet", table: "kilomesh", name: "s", elem } }],
    });
    assert.deepEqual(readSets(json), [
      {
        table: "inet kilomesh",
        name: "s",
        elements: ["10.0.0.1-10.0.0.3", "10.1.0.11", "10.244.1.0/24", "10.8.0.1 . 80", "10.9.0.1"],
      },
    ]);
  });
});

test("counts warnings, marks resolved ones, and treats a crash as an error", () => {
  const line = (level: string, msg: string, object?: string): string =>
    JSON.stringify({ level, msg, object });
  const log = [
    line("info", "starting"),
    line("warn", "node-without-key", "Node/b"),
    line("warn", "node-without-key", "Node/b"),
    line("info", "no longer: node-without-key", "Node/b"),
    line("error", "cannot apply"),
    "TypeError: x is not a function",
  ].join("\n");
  assert.deepEqual(readWarnings("a", log), [
    { host: "a", message: "node-without-key", object: "Node/b", count: 2, over: true },
    { host: "a", message: "cannot apply", count: 1, over: false },
    { host: "a", message: "TypeError: x is not a function", count: 1, over: false },
  ]);
});

test("matches a counter by its full name", () => {
  const text =
    "# TYPE kilomesh_applies_total counter\nkilomesh_applies_total_x 9\nkilomesh_applies_total 4\n";
  assert.equal(readCounter(text, "kilomesh_applies_total"), 4);
  assert.equal(readCounter(text, "other"), undefined);
});

test("WireGuard packets are not leaks, unless the outer header has a pod address", () => {
  const plan = planOf({
    name: "x",
    kg: ["--port=7000"],
    hosts: [{ name: "a", public: "203.0.113.1" }],
  });
  const packet = (ends: string): string => `15:57:53.8 a In  IP ${ends}, length 148`;
  const own = [
    packet("203.0.113.11.7000 > 192.168.1.11.7000: UDP"),
    packet("198.51.100.8.62093 > 192.168.1.11.51820: UDP"),
  ];
  const leaks = [
    packet("203.0.113.11.4000 > 192.168.1.11.4001: UDP"),
    packet("10.244.1.2.51820 > 192.168.1.11.51820: UDP"),
    "15:57:53.8 a In  IP 10.1.0.11 > 10.244.1.2: ICMP echo request, id 1, seq 1, length 64",
  ];
  assert.deepEqual(findLeaks([...own, ...leaks], plan), leaks);
});

test("before convergence, a host's packet to another LAN is not a leak, but a pod's is", () => {
  const plan = planOf({ name: "x", hosts: [{ name: "a", public: "203.0.113.1", podCIDR: "10.244.0.0/24" }] });
  const host = "12:00:00.1 eth0 In  IP 203.0.113.21 > 10.1.0.11: ICMP echo request, id 1, seq 1, length 64";
  const pod = "12:00:00.2 eth0 In  IP 10.244.0.2.4000 > 10.1.0.11.80: Flags [S], seq 1, length 0";
  assert.deepEqual(findLeaks([host, pod], plan, 2), [pod]);
  assert.deepEqual(findLeaks([host, pod], plan, 0), [host, pod]);
});

test("traffic to a node with only a public address is not a leak, but traffic from its pods is", () => {
  const plan = planOf({
    name: "x",
    places: [{ name: "p", lan: "10.1.0.0/24", hosts: [{ name: "b", public: "203.0.113.2" }] }],
    hosts: [{ name: "a", public: "203.0.113.1" }],
  });
  const packet = (ends: string): string => `12:00:00.1 a In  IP ${ends}: Flags [S], seq 1, length 0`;
  const leaks = [
    packet("10.244.1.2.4000 > 203.0.113.1.5001"),
    packet("203.0.113.1.4000 > 10.1.0.11.5001"),
    packet("203.0.113.2.4000 > 203.0.113.2.5001"),
  ];
  assert.deepEqual(findLeaks([packet("203.0.113.2.4000 > 203.0.113.1.5001"), ...leaks], plan), leaks);
});
