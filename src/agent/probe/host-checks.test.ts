import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseInterfaceAddress } from "../../ip/index.ts";
import { type HostInspector, LinkRoles, type RouteAnswer, type RouteQuery } from "../../linux/index.ts";
import { address, prefix, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import { plan } from "../../mesh/plan/plan.test-kit.ts";
import { checkHost } from "./host-checks.ts";

const INDEX = { eth0: 2, kilo0: 3, bridge: 4, other: 5 };

function link(index: number, name: string, kind: string, cidr = "", more = {}) {
  const addresses = [parseInterfaceAddress(cidr) ?? []].flat();
  return { index, name, kind, up: true, loopback: false, mtu: 1500, addresses, ...more };
}

const MAIN_RULE = { family: 4, priority: 32766, table: 254, protocol: 2 };

interface Sketch {
  readonly links?: readonly object[];
  readonly routes?: readonly object[];
  readonly rules?: readonly object[];
  readonly answer?: (query: RouteQuery) => RouteAnswer | false;
  readonly dropped?: readonly string[];
  readonly filters?: boolean;
}

/** b1 is the only node of its location, with the pods 10.244.2.0/24. a1 leads the other. */
function checkB1({ links = [], routes = [], rules = [], answer, dropped = [], filters = true }: Sketch) {
  const planned = ({ target }: RouteQuery) => ({
    table: 254,
    link: target.text.startsWith("10.244.2.") ? INDEX.bridge : INDEX.kilo0,
  });
  const host = {
    routing: () => ({
      links: [
        link(INDEX.eth0, "eth0", "veth", "10.0.2.1/24"),
        link(INDEX.kilo0, "kilo0", "wireguard", "10.4.0.2/16"),
        link(INDEX.bridge, "kube-bridge", "bridge", "10.244.2.1/24"),
        link(9, "veth0123abcd", "veth", "", { master: INDEX.bridge }),
        ...links,
      ],
      routes: routes.map((route) => ({
        family: 4,
        table: 254,
        metric: 0,
        protocol: 4,
        kind: "unicast",
        ...route,
      })),
      rules: [...rules.map((rule) => ({ family: 4, protocol: 0, table: 0, ...rule })), MAIN_RULE],
    }),
    route: (queries: readonly RouteQuery[]) => queries.map((query) => answer?.(query) || planned(query)),
    forwardsFrom: () => true,
    filtersBridge: () => filters,
    barrierDrops: async () => dropped.map(address),
  } as unknown as HostInspector;
  const names = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  return checkHost(plan("b1", { nodes: twoLocations() }), names, host);
}

const faultsOfB1 = async (sketch: Sketch) => (await checkB1(sketch)).faults;

describe("checkHost", () => {
  it("reports the pods' families whose bridged packets bypass iptables", async () => {
    assert.deepEqual((await checkB1({})).unfilteredFamilies, []);
    assert.deepEqual((await checkB1({ filters: false })).unfilteredFamilies, [4]);
  });

  it("finds nothing if every packet takes its planned link", async () => {
    assert.deepEqual(await faultsOfB1({}), []);
  });

  it("finds a route for a single pod, which no even sample would hit", async () => {
    const [fault, ...more] = await faultsOfB1({
      routes: [{ destination: prefix("10.244.1.77/32"), link: INDEX.eth0, gateway: address("10.0.2.9") }],
      answer: ({ target }) => target.text === "10.244.1.77" && { table: 254, link: INDEX.eth0 },
    });
    assert.match(
      fault?.cause ?? "",
      /pods of a2 .* "10\.244\.1\.77\/32 via 10\.0\.2\.9 dev eth0" takes them/,
    );
    assert.deepEqual([fault?.breaksTraffic, fault?.ranges, more], [false, ["10.244.1.77/32"], []]);
  });

  it("names a rule that drops only the packets of pods", async () => {
    const [fault] = await faultsOfB1({
      rules: [{ priority: 100, inputName: "kube-bridge", action: "blackhole" }],
      answer: ({ input }) => input === INDEX.bridge && { error: "EINVAL" },
    });
    assert.match(fault?.cause ?? "", /the rule "100: from all iif kube-bridge blackhole" drops them/);
    assert.equal(fault?.breaksTraffic, true);
  });

  it("names a local network that takes a tunnel address, which alone breaks no traffic", async () => {
    const [fault] = await faultsOfB1({
      links: [link(INDEX.other, "nerdctl0", "bridge", "10.4.0.1/24")],
      answer: ({ target }) => target.text === "10.4.0.1" && { table: 255, link: 1 },
    });
    assert.deepEqual([fault?.kind, fault?.breaksTraffic], ["collision", false]);
    assert.match(fault?.cause ?? "", /the link nerdctl0 \(10\.4\.0\.1\/24\) overlaps the mesh/);
  });

  it("reports a local address and its connected route as one fault", async () => {
    const faults = await faultsOfB1({
      links: [link(INDEX.other, "docker0", "bridge", "10.244.1.9/28")],
      routes: [{ destination: prefix("10.244.1.0/28"), link: INDEX.other, protocol: 2 }],
      answer: ({ target }) =>
        target.text === "10.244.1.9"
          ? { table: 255, link: 1 }
          : target.text.startsWith("10.244.1.") && { table: 254, link: INDEX.other },
    });
    assert.deepEqual(
      faults.map(({ kind, ranges }) => [kind, ranges.toSorted()]),
      [["collision", ["10.244.1.0/28", "10.244.1.9/32"]]],
    );
  });

  it("lets another VPN carry the host's packets to a node, but not those of pods", async () => {
    const viaVpn = (isAffected: (query: RouteQuery) => boolean) =>
      faultsOfB1({
        links: [link(INDEX.other, "tailscale0", "tun")],
        rules: [{ priority: 5270, table: 52 }],
        routes: [{ destination: prefix("10.0.1.1/32"), table: 52, link: INDEX.other }],
        answer: (query) =>
          query.target.text === "10.0.1.1" && isAffected(query) && { table: 52, link: INDEX.other },
      });
    assert.deepEqual(await viaVpn(({ input }) => input === undefined), []);
    assert.match(
      (await viaVpn(() => true))[0]?.cause ?? "",
      /dev tailscale0" in table 52, which the rule "5270: /,
    );
  });

  it("reports what the barrier drops, with the nodes that own those addresses", async () => {
    const [fault] = await faultsOfB1({ dropped: ["10.244.1.5"] });
    assert.deepEqual([fault?.kind, fault?.nodes], ["barrier", ["a2"]]);
  });
});
