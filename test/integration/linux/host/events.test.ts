/** rtnetlink events on a real kernel: drift detection, overruns (ENOBUFS) and large batches. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { NETLINK_ROUTE, subscribe } from "../../../../src/linux/netlink/index.ts";
import { RTM_DELROUTE, RTM_NEWROUTE, RTNLGRP_IPV4_ROUTE } from "../../../../src/linux/netlink/rtnetlink.ts";
import {
  CREATE_LINK,
  manyRoutes,
  NO_CHANGES,
  routeTexts,
} from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { fakeDevice } from "./fake-device.ts";
import {
  createUplink,
  emptyNamespace,
  ipBatch,
  listenTo,
  requireFreshNamespace,
  settle,
  until,
} from "./namespace.ts";

const FLOOD = 10_000;
const signal = new AbortController().signal;
requireFreshNamespace();

describe("kernel events", () => {
  let host: HostDriver;

  beforeEach(async () => {
    createUplink();
    host = createHost({
      links: new LinkRoles({ mesh: "kilo0", private: "eth0" }),
      device: fakeDevice("kilo0"),
      firewall: createMemoryFirewall(),
    });
    await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK }, signal);
  });

  afterEach(() => {
    host.close();
    emptyNamespace();
  });

  it("a subscription reports an overrun and keeps receiving later events", async () => {
    let added = 0;
    let deleted = 0;
    let overruns = 0;
    const stop = subscribe({
      protocol: NETLINK_ROUTE,
      groups: [RTNLGRP_IPV4_ROUTE],
      receiveBuffer: 64 << 10,
      onMessage: (message) => {
        if (message.type === RTM_NEWROUTE) added++;
        if (message.type === RTM_DELROUTE) deleted++;
      },
      onOverrun: () => {
        overruns++;
      },
    });

    // `ip` runs synchronously, so no events are read until it exits.
    ipBatch(flood("add", FLOOD));
    await until("an overrun", () => overruns > 0);
    assert.ok(added < FLOOD, `nothing was lost: ${added} of ${FLOOD}`);

    // Delete in batches that fit the small receive buffer.
    for (let at = 0; at < 500; at += 20) {
      ipBatch(flood("del", FLOOD).slice(at, at + 20));
      await settleBriefly();
    }
    await until("500 later events", () => deleted === 500);
    assert.equal(overruns, 1);
    stop();
  });

  it("the host driver reports an overrun and later drift", async () => {
    await host.apply({ ...NO_CHANGES, setRoutes: manyRoutes(3) }, signal);
    await host.read();
    const kinds = listenTo(host);
    let forwarding = 0;
    const stop = host.watchForwarding(() => {
      forwarding++;
    });
    ipBatch([...flood("add", FLOOD), ...flood("del", FLOOD), ...flood("add", FLOOD), ...flood("del", FLOOD)]);
    await until("an overrun", () => kinds.includes("overrun"));
    assert.ok(forwarding > 0, "a change of ip_forward may have been lost");
    stop();

    // The overrun is reported repeatedly until the socket is drained, which takes long in an emulated machine.
    while (kinds.splice(0).length > 0) await settle();
    ipBatch(["route del 10.128.1.0/24 dev kilo0 proto 171"]);
    await until("the removal of kg's route", () => kinds.includes("routes"));
    assert.deepEqual(kinds, ["routes"]);
  });

  it("sets, reads back and removes 1,000 routes, with one mutation for each added route", async () => {
    const routes = manyRoutes(1000);
    const before = host.mutations;
    assert.deepEqual(await host.apply({ ...NO_CHANGES, setRoutes: routes }, signal), []);
    assert.equal(host.mutations - before, 1000);
    assert.deepEqual(routeTexts((await host.read()).routes), routeTexts(routes));

    assert.deepEqual(await host.apply({ ...NO_CHANGES, removeRoutes: routes }, signal), []);
    assert.deepEqual((await host.read()).routes, []);
  });

  it("reports an externally deleted mesh link, and restores it with its routes", async () => {
    const routes = manyRoutes(3);
    await host.apply({ ...NO_CHANGES, setRoutes: routes }, signal);
    await host.read();
    const kinds = listenTo(host);
    ipBatch(["link del kilo0"]);
    await until("the removal of the link", () => kinds.includes("links"));
    const state = await host.read();
    assert.deepEqual([state.mesh, state.routes], [undefined, []]);
    assert.deepEqual(await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK, setRoutes: routes }, signal), []);
    assert.deepEqual(routeTexts((await host.read()).routes), routeTexts(routes));
  });

  it("reports a foreign route that replaces kg's, although the kernel sends no delete event", async () => {
    await host.apply({ ...NO_CHANGES, setRoutes: manyRoutes(3) }, signal);
    await host.read();
    const kinds = listenTo(host);
    ipBatch(["route replace 10.128.1.0/24 dev eth0 proto static"]);
    await settle();
    assert.deepEqual(kinds, ["routes"]);
  });

  it("reports changes that affect address discovery, but not lifetime renewals", async () => {
    const kinds = listenTo(host);
    ipBatch(["addr add 10.0.0.77/24 dev eth0", "addr add fd00::77/64 dev eth0 nodad"]);
    await settle();
    // One or two events may be reported, so compare only the kinds.
    assert.deepEqual([...new Set(kinds.splice(0))], ["links"]);
    ipBatch(["addr change fd00::77/64 dev eth0 valid_lft 3000 preferred_lft 3000"]);
    await settle();
    assert.deepEqual(kinds.splice(0), []);
    ipBatch(["route replace default via 10.0.0.253 dev eth0"]);
    await settle();
    assert.deepEqual(kinds.splice(0), ["routes"]);
    ipBatch(["link set eth0 mtu 1400"]);
    await settle();
    assert.deepEqual(kinds.splice(0), ["links"]);
  });

  it("reports changes of the global IPv4 forwarding setting", async () => {
    let reported = 0;
    const end = host.watchForwarding(() => reported++);
    const set = (value: string) => writeFileSync("/proc/sys/net/ipv4/ip_forward", value);
    set("1");
    await settle();
    assert.equal(await host.forwardsPackets(), true);
    reported = 0;
    set("0");
    await settle();
    assert.equal(reported, 1);
    assert.equal(await host.forwardsPackets(), false);
    writeFileSync("/proc/sys/net/ipv4/conf/eth0/forwarding", "1");
    await settle();
    assert.equal(reported, 1, "the setting of a single link is ignored");
    end();
    set("1");
    await settle();
    assert.equal(reported, 1);
  });

  it("reports nothing for a flood of unrelated routes", async () => {
    const kinds = listenTo(host);
    ipBatch(flood("add", 500));
    await settle();
    assert.deepEqual(kinds, []);
  });
});

function flood(verb: "add" | "del", count: number): string[] {
  return Array.from(
    { length: count },
    (_, i) =>
      `route ${verb} 172.${16 + (i >> 14)}.${(i >> 6) & 255}.${(i & 63) << 2}/30 dev eth0 proto static`,
  );
}

async function settleBriefly(): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 5));
}
