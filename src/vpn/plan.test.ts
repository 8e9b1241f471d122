import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { containsAddress, interfaceAddress } from "../ip/index.ts";
import {
  address,
  type InputSketch,
  K1,
  K3,
  key,
  laptopPeer,
  peer,
  planInput,
  prefix,
  twoLocations,
} from "../mesh/fixtures.test-kit.ts";
import { planPeer } from "../mesh/index.ts";
import { planTunnel, type TunnelRequest } from "./plan.ts";

function plan(request: Partial<TunnelRequest> = {}, sketch: InputSketch = {}) {
  const input = planInput("", { ...sketch, peers: [laptopPeer(), ...(sketch.peers ?? [])] });
  const result = planTunnel(planPeer(input, "lap") ?? assert.fail(), {
    addresses: [interfaceAddress(address("10.5.0.1"), 32)],
    extraPrefixes: [],
    direct: [{ address: address("192.0.2.1"), description: "the API server" }],
    networks: [],
    foreignRoutes: [],
    ...request,
  });
  /** The peer of the longest route that matches. */
  const via = (text: string) =>
    result.routes
      .filter(({ destination }) => containsAddress(destination, address(text)))
      .sort((a, b) => b.destination.length - a.destination.length)[0]?.publicKey;
  return { ...result, via };
}

describe("planTunnel", () => {
  it("routes each location to its leader, and extra prefixes to the first", () => {
    const { via, omissions, leaders, peers } = plan({ extraPrefixes: [prefix("10.96.0.0/12")] });
    assert.deepEqual(["10.244.1.5", "10.244.2.5", "10.96.0.1", "192.0.2.9"].map(via), [
      K1,
      K3,
      K1,
      undefined,
    ]);
    assert.ok(peers[0]?.allowedIPs.some(({ text }) => text === "10.96.0.0/12"));
    assert.deepEqual(
      leaders.map(({ name }) => name),
      ["a1", "b1"],
    );
    assert.deepEqual(omissions, []);
  });

  it("gives extra prefixes to a leader that it can reach", () => {
    const hidden = { endpoint: "10.0.1.1:51820", keepalive: 10, leader: true };
    const { via } = plan(
      { extraPrefixes: [prefix("10.96.0.0/12")] },
      { nodes: twoLocations({ a1: hidden }) },
    );
    assert.equal(via("10.96.0.1"), K3);
  });

  it("uses the private endpoint of a leader behind NAT, which cannot connect first", () => {
    const nodes = twoLocations({ b1: { endpoint: "10.0.2.1:51820", keepalive: 10 } });
    const { leaders, via } = plan({}, { nodes });
    assert.equal(leaders[1]?.endpoint, "10.0.2.1:51820");
    assert.deepEqual(["10.0.2.1", "10.244.2.5"].map(via), [undefined, K3]);
  });

  it("routes what names need through a leader that is not behind NAT, unless a location has it", () => {
    const nodes = twoLocations({ a1: { keepalive: 10 } });
    const { via } = plan({ dnsPrefixes: ["10.96.0.0/12", "10.244.1.5/32"].map(prefix) }, { nodes });
    assert.deepEqual(["10.96.0.10", "10.244.1.5"].map(via), [K3, K1]);
  });

  it("routes everything except the API server, the endpoints and the local network", () => {
    const { via, peers } = plan({
      extraPrefixes: [prefix("0.0.0.0/0")],
      networks: [{ prefix: prefix("172.16.0.0/24"), link: "wlan0" }],
    });
    const endpoints = peers.map(({ endpoint }) => endpoint?.address.text ?? "");
    for (const text of ["192.0.2.1", "172.16.0.9", ...endpoints]) assert.equal(via(text), undefined, text);
    assert.deepEqual(["192.0.2.2", "172.16.1.9", "10.244.2.5"].map(via), [K1, K1, K3]);
  });

  it("leaves out nodes whose addresses are in the local network", () => {
    const { via, omissions } = plan({ networks: [{ prefix: prefix("10.0.1.0/24"), link: "wlan0" }] });
    assert.equal(via("10.0.1.2"), undefined);
    assert.ok(
      omissions.includes("10.0.1.2/32 is not routed: it overlaps the network of wlan0 (10.0.1.0/24)"),
    );
  });

  it("keeps the parts of a split prefix with the most specific owner", () => {
    const direct = [{ address: address("10.244.2.1"), description: "the API server" }];
    const { via } = plan({ direct, extraPrefixes: [prefix("10.0.0.0/8")] });
    assert.deepEqual(["10.244.2.1", "10.244.2.2", "10.244.9.1"].map(via), [undefined, K3, K1]);
  });

  it("does not give internet traffic to another Peer", () => {
    const other = peer("other", { publicKey: key(9), allowedIPs: ["128.0.0.0/1", "10.5.0.2/32"] });
    const { via } = plan({}, { peers: [other] });
    assert.deepEqual(["203.0.113.99", "10.5.0.2"].map(via), [undefined, key(9)]);
  });

  it("routes IPv6 only with an IPv6 address, and never replaces the default route", () => {
    const extraPrefixes = [prefix("::/0")];
    assert.match(plan({ extraPrefixes }).omissions.join(), /IPv6 networks are not routed/);
    const { routes } = plan({ extraPrefixes, addresses: [interfaceAddress(address("fd00::1"), 128)] });
    assert.deepEqual(
      routes.map(({ destination }) => destination.text),
      ["::/1", "8000::/1"],
    );
  });
});
