/**
 * The compliance suite for the real and the in-memory `HostDriver`. The host under test starts with a private
 * link that has 10.0.0.1/24 and fd00::1/64, and without a mesh link.
 */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { HostChanges, LinkChange, Route } from "../../mesh/index.ts";
import type { DriftEvent, HostDriver } from "../drivers.ts";
import {
  CREATE_LINK,
  DEVICE_CHANGE,
  FIREWALL,
  interfaceCidr,
  NO_CHANGES,
  prefix,
  ROUTES,
  RULES,
  routeTexts,
  ruleTexts,
  unicast,
} from "./host-fixtures.test-kit.ts";

/** A host under test, with functions that change it as another program would. */
export interface HostSubject {
  readonly driver: HostDriver;
  /** Adds a route with metric 0 through the private link. */
  addForeignRoute(destination: string): Promise<void>;
  removeForeignRoute(destination: string): Promise<void>;
  hasForeignRoute(destination: string): Promise<boolean>;
  /** Removes one of kg's routes. */
  removeOwnRoute(destination: string): Promise<void>;
  setMeshUp(up: boolean): Promise<void>;
  /** Resolves once the events of all changes so far have been delivered. */
  settle(): Promise<void>;
  close(): Promise<void>;
}

/** Declares the suite. `create` returns a fresh host for each test. */
export function describeHostDriver(name: string, create: () => Promise<HostSubject>): void {
  describe(`host driver: ${name}`, () => {
    let subject: HostSubject;
    let driver: HostDriver;
    const signal = new AbortController().signal;
    const apply = (changes: Partial<HostChanges>) => driver.apply({ ...NO_CHANGES, ...changes }, signal);

    beforeEach(async () => {
      subject = await create();
      driver = subject.driver;
    });

    afterEach(async () => {
      driver.close();
      driver.close();
      await subject.close();
    });

    it("reads an empty host as empty", async () => {
      const state = await driver.read();
      assert.equal(state.mesh, undefined);
      assert.deepEqual(state.routes, []);
      assert.deepEqual(state.rules, []);
      assert.equal(state.firewall, undefined);
      assert.equal(await driver.readDevice(), undefined);
    });

    it("creates the link and configures the device", async () => {
      assert.deepEqual(await apply({ mesh: CREATE_LINK, device: DEVICE_CHANGE }), []);
      const { mesh } = await driver.read();
      assert.equal(mesh?.up, true);
      assert.equal(mesh?.mtu, 1380);
      assert.deepEqual(mesh?.addresses.map((cidr) => cidr.text).sort(), ["10.46.0.1/16", "fd04::1/64"]);
      const device = await driver.readDevice();
      assert.equal(device?.listenPort, 51820);
      assert.deepEqual(
        device?.peers.map((peer) => peer.allowedIPs.map((ip) => ip.text)),
        [["10.42.1.0/24", "10.46.0.2/32"]],
      );
    });

    it("reads back routes of both families with their metric, source, gateway and table", async () => {
      await apply({ mesh: CREATE_LINK });
      assert.deepEqual(await apply({ setRoutes: ROUTES }), []);
      const { routes } = await driver.read();
      assert.deepEqual(routeTexts(routes), routeTexts(ROUTES));
    });

    it("adds, reads back and removes rules", async () => {
      assert.deepEqual(await apply({ addRules: RULES }), []);
      assert.deepEqual(ruleTexts((await driver.read()).rules), ruleTexts(RULES));
      assert.deepEqual(await apply({ removeRules: RULES }), []);
      assert.deepEqual((await driver.read()).rules, []);
    });

    it("reads back the firewall after a replacement and after an element change", async () => {
      assert.deepEqual(await apply({ firewall: { kind: "replace", firewall: FIREWALL } }), []);
      assert.deepEqual((await driver.read()).firewall, FIREWALL);
      const sets = [
        {
          set: "remote_internal" as const,
          add: [prefix("192.168.0.3/32")],
          remove: [prefix("192.168.0.2/32")],
        },
      ];
      assert.deepEqual(await apply({ firewall: { kind: "elements", sets } }), []);
      const changed = (await driver.read()).firewall;
      assert.deepEqual(
        changed?.sets.remote_internal.map((member) => member.text),
        ["192.168.0.3/32"],
      );
    });

    it("sends nothing when there is nothing to do", async () => {
      await apply({ mesh: CREATE_LINK, device: DEVICE_CHANGE, setRoutes: ROUTES, addRules: RULES });
      const before = driver.mutations;
      assert.deepEqual(await apply({}), []);
      await driver.read();
      await driver.facts();
      assert.equal(driver.mutations, before);
    });

    it("counts one mutation for each route, rule and device change", async () => {
      await apply({ mesh: CREATE_LINK });
      const before = driver.mutations;
      await apply({ device: DEVICE_CHANGE, setRoutes: ROUTES, addRules: RULES });
      assert.equal(driver.mutations - before, 1 + ROUTES.length + RULES.length);
    });

    it("replaces its own route, including when the route gains or loses a gateway", async () => {
      await apply({ mesh: CREATE_LINK, setRoutes: ROUTES });
      const changed = [
        unicast("10.42.1.0/24", { gateway: "10.46.0.9" }),
        unicast("10.5.0.1/32", { gateway: "10.46.0.9", source: "10.0.0.1" }),
        unicast("10.42.2.0/24", {}),
        unicast("fd02:1::/64", { gateway: "fd04::9" }),
        unicast("fd02:2::/64", {}),
        unicast("fd05::1/128", { gateway: "fd04::9", metric: 77 }),
      ];
      assert.deepEqual(await apply({ setRoutes: changed }), []);
      const untouched = ROUTES.filter((route) => !changed.some((other) => sameRouteKey(route, other)));
      assert.deepEqual(routeTexts((await driver.read()).routes), routeTexts([...untouched, ...changed]));
    });

    it("replaces hundreds of known routes at once, and restores one that has gone", async () => {
      await apply({ mesh: CREATE_LINK, device: DEVICE_CHANGE });
      const via = (ipv4: string, ipv6: string): Route[] => {
        const first = [unicast("10.8.0.0/24", { gateway: ipv4 }), unicast("fd08::/64", { gateway: ipv6 })];
        return first.flatMap((route) =>
          Array.from({ length: 200 }, (_, i) => {
            const text = route.destination.family === 4 ? `10.8.${i}.0/${24 + (i % 9)}` : `fd08:${i}::/64`;
            return { ...route, destination: prefix(text) };
          }),
        );
      };
      await apply({ setRoutes: via("10.46.0.2", "fd04::2") });
      await subject.removeOwnRoute("10.8.9.0/24");
      const setRoutes = via("10.46.0.3", "fd04::3");
      assert.deepEqual(await apply({ setRoutes, replacesOwnRoutes: true }), []);
      assert.deepEqual(routeTexts((await driver.read()).routes), routeTexts(setRoutes));
    });

    it("keeps and reports a conflicting foreign route, and sets the other routes", async () => {
      await apply({ mesh: CREATE_LINK });
      await subject.addForeignRoute("10.42.1.0/24");
      await subject.addForeignRoute("fd02:1::/64");
      const failures = await apply({ setRoutes: ROUTES });
      assert.deepEqual(
        failures.map((failure) => [failure.part, failure.code]),
        [
          ["route", "EEXIST"],
          ["route", "EEXIST"],
        ],
      );
      assert.match(
        failures[0]?.message ?? "",
        /^cannot add route 10\.42\.1\.0\/24 .*foreign route 10\.42\.1\.0\/24/,
      );
      assert.match(failures[1]?.message ?? "", /foreign route fd02:1::\/64/);
      assert.equal(await subject.hasForeignRoute("10.42.1.0/24"), true);
      assert.equal(await subject.hasForeignRoute("fd02:1::/64"), true);
      assert.equal((await driver.read()).routes.length, ROUTES.length - 2);
    });

    it("keeps a foreign route to the same destination when it removes its own", async () => {
      await apply({ mesh: CREATE_LINK });
      const own = unicast("10.9.0.0/24", { gateway: "10.46.0.2", metric: 5 });
      await subject.addForeignRoute("10.9.0.0/24");
      await apply({ setRoutes: [own] });
      assert.deepEqual(await apply({ removeRoutes: [own] }), []);
      assert.equal(await subject.hasForeignRoute("10.9.0.0/24"), true);
      // Removing a route that no longer exists must not match the foreign one.
      assert.deepEqual(await apply({ removeRoutes: [own, { ...own, metric: 0 }] }), []);
      assert.equal(await subject.hasForeignRoute("10.9.0.0/24"), true);
    });

    it("sets the other routes when some are rejected", async () => {
      await apply({ mesh: CREATE_LINK });
      const bad = [
        unicast("10.9.1.0/24", { gateway: "10.46.0.2", source: "10.99.99.99" }),
        unicast("fd09::/64", { gateway: "10.46.0.2" }),
        unicast("10.9.2.0/24", { gateway: "10.46.0.2", link: "tunnel" }),
      ];
      const failures = await apply({ setRoutes: [...bad, ...ROUTES] });
      assert.deepEqual(failures.map((failure) => failure.subject.split(" ")[0]).sort(), [
        "10.9.1.0/24",
        "10.9.2.0/24",
        "fd09::/64",
      ]);
      for (const failure of failures) assert.match(failure.message, /^cannot add route /);
      assert.equal((await driver.read()).routes.length, ROUTES.length);
    });

    it("keeps the link's routes when the tunnel address changes", async () => {
      await apply({ mesh: CREATE_LINK, setRoutes: ROUTES });
      const mesh: LinkChange = {
        create: false,
        addAddresses: [interfaceCidr("10.46.0.5/16"), interfaceCidr("fd04::5/64")],
        removeAddresses: [interfaceCidr("10.46.0.1/16"), interfaceCidr("fd04::1/64")],
      };
      assert.deepEqual(await apply({ mesh }), []);
      const state = await driver.read();
      assert.deepEqual(state.mesh?.addresses.map((cidr) => cidr.text).sort(), ["10.46.0.5/16", "fd04::5/64"]);
      assert.deepEqual(routeTexts(state.routes), routeTexts(ROUTES));
    });

    it("ignores adding an existing address and removing a missing one", async () => {
      await apply({ mesh: CREATE_LINK });
      const mesh: LinkChange = {
        create: false,
        addAddresses: CREATE_LINK.addAddresses,
        removeAddresses: [interfaceCidr("10.46.0.77/16")],
      };
      assert.deepEqual(await apply({ mesh }), []);
    });

    it("reports a link that another program set down, which loses its routes", async () => {
      await apply({ mesh: CREATE_LINK, setRoutes: ROUTES });
      const events = listen(driver);
      await subject.settle();
      events.length = 0;
      await subject.setMeshUp(false);
      await subject.settle();
      assert.ok(events.includes("links"), `events: ${events}`);
      const { mesh, routes } = await driver.read();
      assert.equal(mesh?.up, false);
      assert.equal(
        routes.some((route) => route.link === "mesh"),
        false,
      );
    });

    it("reports the external removal of one of its routes", async () => {
      await apply({ mesh: CREATE_LINK, setRoutes: ROUTES });
      const events = listen(driver);
      await subject.settle();
      events.length = 0;
      await subject.removeOwnRoute("10.42.2.0/24");
      await subject.removeOwnRoute("fd02:2::/64");
      await subject.settle();
      assert.ok(events.includes("routes"), `events: ${events}`);
    });

    it("reports the removal of a conflicting foreign route, but no other foreign routes", async () => {
      await apply({ mesh: CREATE_LINK });
      await subject.addForeignRoute("10.42.1.0/24");
      await apply({ setRoutes: ROUTES });
      const events = listen(driver);
      await subject.settle();
      events.length = 0;
      await subject.addForeignRoute("10.77.0.0/24");
      await subject.removeForeignRoute("10.77.0.0/24");
      await subject.settle();
      assert.deepEqual(events, []);
      await subject.removeForeignRoute("10.42.1.0/24");
      await subject.settle();
      assert.deepEqual(events, ["routes"]);
    });

    it("does not report its own changes", async () => {
      await apply({ mesh: { ...CREATE_LINK, up: false } });
      const events = listen(driver);
      await driver.read();
      await apply({ mesh: { create: false, mtu: 1300, up: true, addAddresses: [], removeAddresses: [] } });
      await apply({ setRoutes: ROUTES, addRules: RULES });
      await apply({ removeRoutes: ROUTES, removeRules: RULES });
      await subject.settle();
      assert.deepEqual(events, []);
    });

    it("removes and lists everything that it owns, and nothing else", async () => {
      await apply({ mesh: CREATE_LINK, setRoutes: ROUTES, addRules: RULES });
      await apply({ firewall: { kind: "replace", firewall: FIREWALL } });
      await subject.addForeignRoute("10.9.0.0/24");
      const { removed, failures } = await driver.removeEverything();
      assert.deepEqual(failures, []);
      assert.equal(removed.filter((line) => line.startsWith("route ")).length, ROUTES.length);
      assert.equal(removed.filter((line) => line.startsWith("rule ")).length, RULES.length);
      assert.ok(
        removed.includes("route 10.42.1.0/24 via 10.46.0.2 dev kilo0 src 10.0.0.1"),
        removed.join("\n"),
      );
      assert.equal(removed.length, ROUTES.length + RULES.length + 2);
      const state = await driver.read();
      assert.deepEqual(
        [state.mesh, state.routes, state.rules, state.firewall],
        [undefined, [], [], undefined],
      );
      assert.equal(await subject.hasForeignRoute("10.9.0.0/24"), true);
      assert.deepEqual(await driver.removeEverything(), { removed: [], failures: [] });
    });

    it("reads the links, addresses and default route", async () => {
      await apply({ mesh: CREATE_LINK });
      const facts = await driver.facts();
      const uplink = facts.links.find((link) => link.addresses.some((cidr) => cidr.text === "10.0.0.1/24"));
      assert.equal(uplink?.up, true);
      const { link, mtu, family } = facts.defaultRoute ?? {};
      assert.deepEqual({ link, mtu, family }, { link: uplink?.name, mtu: uplink?.mtu, family: 4 });
      assert.ok(facts.links.some((link) => link.name === "kilo0"));
    });

    it("throws and changes nothing if the signal is already aborted", async () => {
      const before = driver.mutations;
      await assert.rejects(driver.apply({ ...NO_CHANGES, mesh: CREATE_LINK }, AbortSignal.abort()));
      assert.equal(driver.mutations, before);
    });
  });
}

function listen(driver: HostDriver): DriftEvent["kind"][] {
  const events: DriftEvent["kind"][] = [];
  driver.watch((event) => events.push(event.kind));
  return events;
}

function sameRouteKey(a: Route, b: Route): boolean {
  return a.destination.text === b.destination.text && a.metric === b.metric && a.table === b.table;
}
