import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  address,
  type InputSketch,
  K1,
  key,
  laptopPeer,
  node,
  planInput,
  prefix,
  twoLocations,
  versionWithLevel,
} from "../../mesh/fixtures.test-kit.ts";
import { planHost } from "../../mesh/index.ts";
import { probeTargets } from "./targets.ts";

function choose(hostname: string, sketch: InputSketch = {}, addresses = ["10.0.1.2"], privateMtu = 1500) {
  return probeTargets(planHost(planInput(hostname, sketch)), {
    addresses: addresses.map(address),
    privateLink: "eth0",
    privateMtu,
  });
}

function lines(...args: Parameters<typeof choose>): string[] {
  return choose(...args).targets.map(({ path, node, source, address, mtu }) => {
    return `${path} ${node} ${source?.text ?? "any"} > ${address.text} ${mtu}`;
  });
}

describe("probeTargets", () => {
  it("probes remote leaders and neighbours from a leader, but no Peer", () => {
    assert.deepEqual(lines("a1", { peers: [laptopPeer()] }), [
      "tunnel b1 10.4.0.1 > 10.4.0.2 1420",
      "direct a2 any > 10.0.1.2 1420",
    ]);
  });

  it("probes from a follower through its leader, preferring an address in its pod CIDR", () => {
    assert.deepEqual(lines("a2"), ["forwarded b1 10.0.1.2 > 10.4.0.2 1420", "direct a1 any > 10.0.1.1 1420"]);
    assert.equal(lines("a2", {}, ["10.0.1.2", "10.244.1.1"])[0], "forwarded b1 10.244.1.1 > 10.4.0.2 1420");
  });

  it("skips forwarding if the reply would have no route back", () => {
    const onlyDirect = ["direct a1 any > 10.0.1.1 1420"];
    assert.deepEqual(lines("a2", {}, ["172.16.0.9"]), onlyDirect);
    assert.deepEqual(
      lines("a2", { options: { subnet: prefix("fd00::/64") } }, ["10.0.1.2", "fd01::1"]),
      onlyDirect,
    );
  });

  it("adds IPIP only where the plan encapsulates, within the MTU of each link", () => {
    const own = { location: { address: address("10.0.1.2"), mtu: 1400 } };
    assert.deepEqual(lines("a2", { options: { encapsulate: "always" }, own }, ["10.244.1.1"], 1400), [
      "forwarded b1 10.244.1.1 > 10.4.0.2 1380",
      "direct a1 any > 10.0.1.1 1400",
      "ipip a1 10.244.1.1 > 10.244.0.1 1380",
    ]);
    assert.deepEqual(lines("a2", { options: { encapsulate: "crosssubnet" } }), lines("a2"));
  });

  it("tests whether the location's network carries pod addresses, unless another CNI routes them", () => {
    const addresses = ["10.0.1.2", "10.244.1.1"];
    assert.deepEqual(lines("a2", {}, addresses).slice(1), [
      "direct a1 any > 10.0.1.1 1420",
      "pod a1 10.244.1.1 > 10.0.1.1 1420",
    ]);
    assert.deepEqual(lines("a2", { options: { local: false } }, addresses).slice(1), [
      "direct a1 any > 10.0.1.1 1420",
    ]);
  });

  it("checks the hops and the forwarding of each pod family continuously", () => {
    const dual = (index: number) => ({
      version: versionWithLevel("test"),
      podCIDRs: [`10.244.${index}.0/24`, `fd00:244:${index}::/64`],
    });
    const nodes = twoLocations({ a1: dual(0), a2: dual(1), b1: dual(2), b2: dual(3) });
    const checked = (encapsulate: "never" | "always") => {
      const { hops, forwarded } = choose("a2", { nodes, options: { encapsulate } }, ["10.244.1.1"]);
      return [...hops.flatMap(({ carrier }) => carrier ?? []), ...forwarded]
        .filter(({ address }) => address.family === 6)
        .map(
          ({ path, source, address, through }) =>
            `${path} ${source?.text} > ${address.text} ${typeof through === "object" ? "gateway" : through}`,
        );
    };
    assert.deepEqual(checked("never"), [
      "pod fd00:244:1::1 > fd00:244::1 gateway",
      "forwarded fd00:244:1::1 > fd00:244:2::1 gateway",
    ]);
    assert.deepEqual(checked("always"), [
      "ipip fd00:244:1::1 > fd00:244::1 kilo-vxlan",
      "forwarded fd00:244:1::1 > fd00:244:2::1 kilo-vxlan",
    ]);
  });

  it("checks a neighbour whose internal IP has another family by its pods' gateway", () => {
    const version = versionWithLevel("test");
    const nodes = twoLocations({
      a1: { version, internalIP: "fd00:1::1/64" },
      a2: { version },
      b1: { version },
    });
    const { hops } = choose("a2", { nodes }, ["10.0.1.2", "10.244.1.1"]);
    assert.deepEqual(
      hops.map(({ gateway, carrier }) => [gateway.text, carrier?.address.text]),
      [["fd00:1::1", "10.244.0.1"]],
    );
  });

  it("keeps the probes of a neighbour's internal IP from the default route", () => {
    const routes = (sketch: InputSketch) =>
      choose("a2", sketch, ["10.0.1.2", "10.244.1.1"])
        .targets.filter(({ node }) => node === "a1")
        .map(({ path, through }) => [path, through]);
    const lan = { lan: "eth0" };
    assert.deepEqual(routes({}), [
      ["direct", lan],
      ["pod", lan],
    ]);
    const nodes = twoLocations({ a1: { internalIP: "10.0.1.1/32" }, a2: { internalIP: "10.0.1.2/32" } });
    assert.deepEqual(routes({ nodes }), [
      ["direct", "any"],
      ["pod", lan],
    ]);
  });

  it("follows the granularity", () => {
    const paths = (granularity: "full" | "cross") =>
      choose("a2", { options: { granularity } }).targets.map(({ path, node }) => `${path} ${node}`);
    assert.deepEqual(paths("full"), ["tunnel a1", "tunnel b1"]);
    assert.deepEqual(paths("cross"), ["tunnel b1", "direct a1"]);
  });

  it("skips a leader that has no tunnel, and probes nothing from an excluded node", () => {
    assert.deepEqual(lines("a1", { nodes: twoLocations({ b1: { key: K1 } }) }), [
      "direct a2 any > 10.0.1.2 1420",
    ]);
    assert.deepEqual(lines("unknown"), []);
  });

  it("lets exactly one end of a tunnel yield", () => {
    assert.deepEqual(
      ["a1", "a2", "b1"].map((name) => choose(name).targets[0]?.yields),
      [false, false, true],
    );
  });

  it("samples a large mesh so that every node is probed by several others", () => {
    const names = Array.from({ length: 100 }, (_, i) => `n${i}`);
    const nodes = names.map((name, i) =>
      node({ name, key: key(i + 1), endpoint: `203.0.113.${i + 1}:51820`, podCIDR: `10.244.${i}.0/24` }),
    );
    const rounds = names.map((name) => choose(name, { nodes, options: { granularity: "full" } }));
    for (const { targets, omitted } of rounds) {
      assert.deepEqual([new Set(targets.map(({ node }) => node)).size, omitted], [32, 67]);
    }
    const probed = rounds.flatMap(({ targets }) => targets.map(({ node }) => node));
    for (const name of names) assert.ok(probed.filter((other) => other === name).length > 20, name);
  });
});
