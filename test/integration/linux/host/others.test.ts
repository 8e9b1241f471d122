/** Links, addresses and rules of others, or of a former start, beside ours. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseInterfaceAddress, parsePrefix } from "../../../../src/ip/index.ts";
import { MAKE_LINK, manyRoutes, NO_CHANGES } from "../../../../src/linux/host-plan.test-kit.ts";
import {
  createHost,
  createMemoryFirewall,
  type DeviceDriver,
  LinkRoles,
} from "../../../../src/linux/index.ts";
import { KernelDevice } from "../../../../src/linux/wireguard/kernel.ts";
import { POLICY_TABLE, ROUTE_PROTOCOL, RULE_PRIORITY } from "../../../../src/mesh/index.ts";
import { fakeDevice } from "./fake-device.ts";
import {
  emptyNamespace,
  ip,
  listenTo,
  makeUplink,
  requireFreshNamespace,
  settle,
  until,
} from "./namespace.ts";

requireFreshNamespace();

function hostWith(device: DeviceDriver, mesh = "kilo0") {
  const links = new LinkRoles({ mesh, private: "eth0" });
  return createHost({ links, device, firewall: createMemoryFirewall() });
}

describe("a link that is somebody else's and has the mesh link's name", () => {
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
    makeUplink();
    ip("link add vpn0 type veth peer name vpn0p");
    ip("link set vpn0 up");
    ip("addr add 192.0.2.10/24 dev vpn0");
  });
  afterEach(() => {
    ip("link del vpn0");
    emptyNamespace();
  });

  it("gets no route: pods' packets would leave in clear", async () => {
    const host = hostWith(refusing(), "vpn0");
    const changes = { ...NO_CHANGES, mesh: MAKE_LINK, setRoutes: manyRoutes(3) };
    const failures = await host.apply(changes, AbortSignal.timeout(10_000));
    assert.equal(failures[0]?.message, "a link of this name exists");
    assert.equal(ip(`route show protocol ${ROUTE_PROTOCOL}`), "");
    host.close();
  });

  it("stays with its addresses when everything of kg's is removed", async () => {
    const host = hostWith(refusing(), "vpn0");
    const { removed, failures } = await host.removeEverything();
    assert.deepEqual(removed, []);
    assert.match(failures[0]?.message ?? "", /not WireGuard's/);
    assert.match(ip("addr show vpn0"), /192\.0\.2\.10\/24/);
    host.close();
  });
});

it("a link that lost its role while it was down is told of when it is back", async () => {
  makeUplink();
  const host = hostWith(fakeDevice("kilo0"));
  const heard = listenTo(host);
  ip("link set eth0 down");
  await until("the end of the link", () => heard.includes("links"));
  host.setPrivateLink(undefined);
  await host.read();
  await settle();
  heard.length = 0;
  ip("link set eth0 up");
  await until("the link", () => heard.includes("links"));
  host.close();
  emptyNamespace();
});

it("a rule for the link of a former --interface goes, and not another one for the same neighbour", async () => {
  makeUplink();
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

it("an IPv6 address keeps standing when its network gets another length", async () => {
  makeUplink();
  const host = hostWith(fakeDevice("kilo0"));
  const [before, after] = ["fd04::1/64", "fd04::1/60"].map(
    (text) => parseInterfaceAddress(text) ?? assert.fail(),
  );
  assert.ok(before && after);
  const apply = (change: Partial<typeof MAKE_LINK>) =>
    host.apply({ ...NO_CHANGES, mesh: { ...MAKE_LINK, ...change } }, AbortSignal.timeout(10_000));
  assert.deepEqual(await apply({ addAddresses: [before] }), []);
  assert.deepEqual(await apply({ create: false, addAddresses: [after], removeAddresses: [before] }), []);
  assert.deepEqual(
    (await host.read()).mesh?.addresses.map(({ text }) => text),
    ["fd04::1/60"],
  );
  host.close();
  emptyNamespace();
});
