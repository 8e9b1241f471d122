import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  address,
  K1,
  K3,
  key,
  laptopPeer,
  peer,
  planInput,
  prefix,
  twoLocations,
} from "../../mesh/fixtures.test-kit.ts";
import { planPeer } from "../../mesh/index.ts";
import { config, PRIVATE_KEY } from "./client-config.test-kit.ts";
import { nodeWarnings } from "./client-config.ts";

const SERVICES = { routes: [prefix("10.96.0.0/12")] };

const allowedIPs = ({ text }: { text: string }) =>
  [...text.matchAll(/^AllowedIPs = (.*)/gm)].map(([, list]) => list);

describe("clientConfig", () => {
  it("has the key, the resolver and a section for each leader, but none for other Peers", () => {
    const dns = { servers: [address("10.96.0.10")], search: ["svc.cluster.local"] };
    const peers = [
      laptopPeer({ persistentKeepalive: 25 }),
      peer("x", { publicKey: key(9), allowedIPs: ["10.6.0.0/24"] }),
    ];
    assert.equal(
      config({ ...SERVICES, dns }, { peers }).text,
      `[Interface]
PrivateKey = ${PRIVATE_KEY}
Address = 10.5.0.1/32
DNS = 10.96.0.10, svc.cluster.local
MTU = 1420

# Node a1, leader of location:A
[Peer]
AllowedIPs = 10.0.1.1/32, 10.0.1.2/32, 10.4.0.1/32, 10.244.0.0/24, 10.244.1.0/24, 10.96.0.0/12
Endpoint = 198.51.100.1:51820
PersistentKeepalive = 25
PublicKey = ${K1}

# Node b1, leader of location:B
[Peer]
AllowedIPs = 10.0.2.1/32, 10.4.0.2/32, 10.244.2.0/24
Endpoint = 203.0.113.1:51820
PersistentKeepalive = 25
PublicKey = ${K3}
`,
    );
  });

  it("keeps a location's name from adding lines, which wg-quick would run as root", () => {
    for (const newline of ["\n", "\r", "\u2028", "\u2029"]) {
      const location = ["B", "[Interface]", "PostUp = reboot"].join(newline);
      const { text } = config({}, { nodes: twoLocations({ b1: { location } }) });
      assert.match(text, /^# Node b1, leader of location:B\\u....\[Interface\]\\u....PostUp = reboot$/m);
    }
  });

  it("routes both families through the gateway for all traffic", () => {
    const { text, gateway } = config({ allTraffic: true, via: "b1" });
    assert.equal(gateway, "b1");
    assert.match(text, /^Address = 10.5.0.1\/32, fd[\w:]+\/128$/m);
    assert.deepEqual(
      allowedIPs({ text }).map((list) => list?.endsWith(", 0.0.0.0/0, ::/0")),
      [false, true],
    );
  });

  it("leaves a Service range with the location that announces it", () => {
    const nodes = twoLocations({ b1: { annotations: { "allowed-location-ips": "10.96.0.0/12" } } });
    assert.deepEqual(
      allowedIPs(config(SERVICES, { nodes })).map((list) => list?.includes("10.96.")),
      [false, true],
    );
  });

  it("prefers a gateway that is not behind NAT, and explains why a node cannot be one", () => {
    assert.equal(config(SERVICES, { nodes: twoLocations({ a1: { keepalive: 10 } }) }).gateway, "b1");
    assert.throws(() => config({ via: "a2" }), /not a leader; its location is led by a1/);
    assert.throws(() => config({ via: "b11" }), /did you mean b1\?/);
    assert.throws(() => config({}, { nodes: [] }), /no leader is ready/);
  });

  it("uses the private endpoint of a leader behind NAT, and makes that leader the gateway last", () => {
    const hidden = { endpoint: "10.0.1.1:51820", keepalive: 10, leader: true };
    const { text, gateway } = config(SERVICES, { nodes: twoLocations({ a1: hidden }).slice(0, 1) });
    assert.equal(gateway, "a1");
    assert.match(text, /^Endpoint = 10.0.1.1:51820$/m);
    assert.doesNotMatch(text, /10.0.1.1\/32/);
    const nodes = twoLocations({ a1: hidden, b1: { keepalive: 10 } });
    assert.equal(config(SERVICES, { nodes }).gateway, "b1");
  });

  it("warns of a leader whose name does not resolve", () => {
    const nodes = twoLocations({ b1: { endpoint: "b.example:51820" } });
    const plan = planPeer(planInput("", { nodes, peers: [laptopPeer()] }), "lap") ?? assert.fail();
    assert.deepEqual(
      nodeWarnings(plan).map(({ message }) => message),
      ["endpoint b.example does not resolve"],
    );
  });

  it("keeps an endpoint's DNS name", () => {
    const nodes = twoLocations({ b1: { endpoint: "b.example:51820" } });
    assert.match(
      config({}, { nodes, resolve: () => [address("192.0.2.1")] }).text,
      /^Endpoint = b.example:51820$/m,
    );
  });

  it("merges adjacent prefixes, unless that would change which tunnel wins", () => {
    assert.equal(
      allowedIPs(config({ compact: true }))[0],
      "10.0.1.1/32, 10.0.1.2/32, 10.4.0.1/32, 10.244.0.0/23",
    );
    const nodes = twoLocations({ b1: { podCIDR: "10.244.0.0/23" } });
    assert.match(
      String(allowedIPs(config({ compact: true }, { nodes }))[0]),
      /10.244.0.0\/24, 10.244.1.0\/24$/,
    );
  });
});
