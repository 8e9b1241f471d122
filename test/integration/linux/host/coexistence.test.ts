/** Coexistence with the links, addresses and rules of other programs and of earlier runs. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseInterfaceAddress, parsePrefix } from "../../../../src/ip/index.ts";
import { createHost, type DeviceDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { CREATE_LINK, manyRoutes, NO_CHANGES } from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { KernelDevice } from "../../../../src/linux/wireguard/kernel.ts";
import { POLICY_TABLE, ROUTE_PROTOCOL, RULE_PRIORITY } from "../../../../src/mesh/index.ts";
import { fakeDevice } from "./fake-device.ts";
import {
  createUplink,
  emptyNamespace,
  ip,
  listenTo,
  requireFreshNamespace,
  settle,
  until,
} from "./namespace.ts";

requireFreshNamespace();

function hostWith(device: DeviceDriver, mesh = "kilo0") {
  const links = new LinkRoles({ mesh, private: "eth0" });
  return createHost({ links, device, firewall: createMemoryFirewall() });
}

describe("a foreign link with the name of the mesh link", () => {
  const refusing = (): DeviceDriver => ({
    ...fakeDevice("vpn0"),
    ensure: async () => {
      throw new Error("a link of this name exists");
    },
    read: async () => undefined,
    remove: async () => {
      new KernelDevice("vpn0").remove();
      return [];
    },
  });

  beforeEach(() => {
    createUplink();
    ip("link add vpn0 type veth peer name vpn0p");
    ip("link set vpn0 up");
    ip("addr add 192.0.2.10/24 dev vpn0");
  });
  afterEach(() => {
    ip("link del vpn0");
    emptyNamespace();
  });

  it("gets no routes, because pod traffic would leave unencrypted", async () => {
    const host = hostWith(refusing(), "vpn0");
    const changes = { ...NO_CHANGES, mesh: CREATE_LINK, setRoutes: manyRoutes(3) };
    const failures = await host.apply(changes, AbortSignal.timeout(10_000));
    assert.equal(failures[0]?.message, "a link of this name exists");
    assert.equal(ip(`route show protocol ${ROUTE_PROTOCOL}`), "");
    host.close();
  });

  it("keeps its addresses during cleanup", async () => {
    const host = hostWith(refusing(), "vpn0");
    const { removed, failures } = await host.removeEverything();
    assert.deepEqual(removed, []);
    assert.match(failures[0]?.message ?? "", /not a WireGuard device/);
    assert.match(ip("addr show vpn0"), /192\.0\.2\.10\/24/);
    host.close();
  });
});

it("reports a link that comes up after losing its role while it was down", async () => {
  createUplink();
  const host = hostWith(fakeDevice("kilo0"));
  const events = listenTo(host);
  ip("link set eth0 down");
  await until("the link to go down", () => events.includes("links"));
  host.setPrivateLink(undefined);
  await host.read();
  await settle();
  events.length = 0;
  ip("link set eth0 up");
  await until("the link to come up", () => events.includes("links"));
  host.close();
  emptyNamespace();
});

it("removes the rule for a previous --interface, but not another rule for the same destination", async () => {
  createUplink();
  const tail = `lookup ${POLICY_TABLE} pref ${RULE_PRIORITY} protocol ${ROUTE_PROTOCOL}`;
  ip(`rule add from 10.2.0.0/24 to 10.1.0.5 ${tail}`);
  ip(`rule add to 10.1.0.5 iif kilo0 ${tail}`);
  const host = hostWith(fakeDevice("kg0"), "kg0");
  const { rules } = await host.read();
  const former = rules.filter(({ from }) => from === undefined);
  assert.deepEqual(await host.apply({ ...NO_CHANGES, removeRules: former }, AbortSignal.timeout(10_000)), []);
  const left = (await host.read()).rules.map(({ from, to }) => [from?.text, to?.text]);
  assert.deepEqual(left, [[parsePrefix("10.2.0.0/24")?.text, "10.1.0.5/32"]]);
  host.close();
  ip(`rule del from 10.2.0.0/24 to 10.1.0.5 ${tail}`);
  emptyNamespace();
});

it("keeps an IPv6 address when its prefix length changes", async () => {
  createUplink();
  const host = hostWith(fakeDevice("kilo0"));
  const [before, after] = ["fd04::1/64", "fd04::1/60"].map(
    (text) => parseInterfaceAddress(text) ?? assert.fail(),
  );
  assert.ok(before && after);
  const apply = (change: Partial<typeof CREATE_LINK>) =>
    host.apply({ ...NO_CHANGES, mesh: { ...CREATE_LINK, ...change } }, AbortSignal.timeout(10_000));
  assert.deepEqual(await apply({ addAddresses: [before] }), []);
  assert.deepEqual(await apply({ create: false, addAddresses: [after], removeAddresses: [before] }), []);
  assert.deepEqual(
    (await host.read()).mesh?.addresses.map(({ text }) => text),
    ["fd04::1/60"],
  );
  host.close();
  emptyNamespace();
});
