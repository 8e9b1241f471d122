/** Route lookups and route MTUs on a real kernel. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { NETLINK_ROUTE, type NetlinkRequest, NetlinkSocket } from "../../../../src/linux/netlink/index.ts";
import { RTM_GETROUTE } from "../../../../src/linux/netlink/rtnetlink.ts";
import { PathMtus } from "../../../../src/linux/routes/path-mtu.ts";
import { CREATE_LINK, NO_CHANGES } from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { address, prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import { MAIN_TABLE } from "../../../../src/mesh/index.ts";
import { createFakeClock } from "../../../../src/runtime/fake-clock.test-kit.ts";
import { fakeDevice } from "./fake-device.ts";
import {
  createUplink,
  emptyNamespace,
  ip,
  ipBatch,
  listenTo,
  requireFreshNamespace,
  settle,
  until,
} from "./namespace.ts";

const signal = new AbortController().signal;
requireFreshNamespace();

describe("the MTU of routes", () => {
  const names = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  let host: HostDriver;
  const paths = (...texts: string[]) =>
    host.pathMtus(texts.map(address)).map((path) => path && `${path.link} ${path.mtu}`);

  beforeEach(async () => {
    createUplink();
    ipBatch(["link add eth1 mtu 1400 type veth peer name eth1p", "link set eth1p up", "link set eth1 up"]);
    host = createHost({ links: names, device: fakeDevice("kilo0"), firewall: createMemoryFirewall() });
    await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK }, signal);
  });

  afterEach(() => {
    host.close();
    ip("link del eth1");
    emptyNamespace();
  });

  it("is the smaller of the link's and the route's, in both families and with several next hops", () => {
    ipBatch([
      "route add 192.0.2.1 dev eth1",
      "route add 192.0.2.2 via 10.0.0.254 mtu 1300",
      "route add 192.0.2.3 nexthop dev eth0 nexthop dev eth1",
      "route add 192.0.2.4 dev kilo0",
      "route add unreachable 192.0.2.5",
      "route add 2001:db8::1 dev eth1",
      "route add 2001:db8::2 dev eth0 mtu 1350",
    ]);
    const ipv4 = paths(...[1, 2, 3, 4, 5, 6].map((last) => `192.0.2.${last}`));
    assert.deepEqual(ipv4, ["eth1 1400", "eth0 1300", "eth1 1400", undefined, undefined, "eth0 1500"]);
    assert.deepEqual(paths("2001:db8::1", "2001:db8::2", "2001:db8::3"), [
      "eth1 1400",
      "eth0 1350",
      undefined,
    ]);
  });

  it("counts for the default route, but is explicit only on a more specific one", async () => {
    ipBatch(["route replace default via 10.0.0.254 mtu 1450", "route add 192.0.2.0/24 dev eth0 mtu 1450"]);
    const found = host.pathMtus(["192.0.2.1", "198.51.100.1"].map(address));
    assert.deepEqual(
      found.map((path) => path?.isExplicit),
      [true, false],
    );
    assert.equal(host.learnedMtu(address("192.0.2.1"), undefined, 51820), undefined);
    assert.equal((await host.facts()).defaultRoute?.mtu, 1450);
  });

  it("follows changes to routes, links and rules", async (t) => {
    t.after(() => ip("rule del priority 100"));
    ip("route add 192.0.2.0/24 dev eth0 mtu 1333 table 7");
    await settle();
    const events = listenTo(host);
    assert.deepEqual(paths("192.0.2.1"), ["eth0 1500"]);
    for (const [command, expected] of [
      ["route add 192.0.2.0/24 dev eth1", "eth1 1400"],
      ["link set eth1 mtu 1380", "eth1 1380"],
      ["link set eth1 down", "eth0 1500"],
      ["rule add priority 100 lookup 7", "eth0 1333"],
    ] as const) {
      events.length = 0;
      ip(command);
      await until(`an event after ${command}`, () => events.length > 0);
      assert.deepEqual(paths("192.0.2.1"), [expected]);
    }
  });

  it("reports a change although another lookup has seen it first", async (t) => {
    const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
    t.after(() => socket.close());
    const [clock, onChange] = [createFakeClock(), t.mock.fn()];
    const cache = new PathMtus({ socket, names, clock, onChange });
    cache.lookUp([address("192.0.2.1")]);
    ip("route add 192.0.2.1 dev eth1");
    cache.invalidate(prefix("192.0.2.1/32"));
    cache.lookUp([address("192.0.2.2")]);
    await clock.advance(1_000);
    assert.equal(onChange.mock.callCount(), 1);
  });

  it("is looked up once for each of 5,000 endpoints, and again only where a route changed", async (t) => {
    const socket = new NetlinkSocket({ protocol: NETLINK_ROUTE });
    t.after(() => socket.close());
    const batch = t.mock.method(socket, "batch");
    const lookups = () =>
      batch.mock.calls
        .flatMap((call) => call.arguments[0] as NetlinkRequest[])
        .filter(({ type }) => type === RTM_GETROUTE).length;
    const clock = createFakeClock();
    const onChange = t.mock.fn();
    const cache = new PathMtus({ socket, names, clock, onChange });
    const endpoints = Array.from({ length: 5_000 }, (_, at) => address(`198.18.${at >> 8}.${at & 255}`));
    cache.lookUp(endpoints);
    cache.lookUp(endpoints);
    assert.equal(lookups(), 5_000);
    cache.invalidate(prefix("198.18.1.0/24"));
    cache.invalidate(prefix("10.244.0.7/32"));
    await clock.advance(1_000);
    assert.deepEqual([lookups(), onChange.mock.callCount()], [5_256, 0]);
  });

  it("is set, read back and removed on kg's own routes", async () => {
    for (const mtu of [1320, 1280, undefined]) {
      const setRoutes = ["10.244.2.0/24", "fd00:244:2::/64"].map((text) => {
        return {
          kind: "unicast",
          destination: prefix(text),
          link: "mesh",
          table: MAIN_TABLE,
          metric: 0,
          mtu,
        } as const;
      });
      assert.deepEqual(await host.apply({ ...NO_CHANGES, setRoutes }, signal), []);
      assert.deepEqual(
        (await host.read()).routes.map((route) => route.mtu),
        [mtu, mtu],
      );
    }
  });
});
