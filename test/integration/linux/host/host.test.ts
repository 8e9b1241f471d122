/** The host driver on a real kernel, with a veth as the mesh link. */
import assert from "node:assert/strict";
import { it } from "node:test";
import { createHost, generateKey, LinkRoles } from "../../../../src/linux/index.ts";
import { describeHostDriver } from "../../../../src/linux/testing/host-compliance.test-kit.ts";
import {
  CREATE_LINK,
  DEVICE_CHANGE,
  manyRoutes,
  NO_CHANGES,
} from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { busyPortError } from "../../../../src/linux/wireguard/errors.ts";
import { fakeDevice } from "./fake-device.ts";
import { kernelHost } from "./kernel-host.ts";
import { createUplink, emptyNamespace, ip, requireFreshNamespace } from "./namespace.ts";

requireFreshNamespace();

describeHostDriver("kernel, veth as mesh link", async () => kernelHost(fakeDevice("kilo0")));

it("the link and routes converge even if the firewall cannot be read or written", async () => {
  createUplink();
  const broken = async () => {
    throw new Error("nft is broken");
  };
  const firewall = Object.assign(createMemoryFirewall(), { read: broken, apply: broken });
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device: fakeDevice("kilo0"), firewall });
  const sets = {
    masquerade_from: [],
    keep_source: [],
    location_ips: [],
    location_nodes: [],
    remote_internal: [],
    absent_internal: [],
  };
  const failures = await host.apply(
    {
      ...NO_CHANGES,
      mesh: CREATE_LINK,
      setRoutes: manyRoutes(3),
      firewall: { kind: "replace", firewall: { sets } },
    },
    AbortSignal.timeout(10_000),
  );
  assert.deepEqual(
    failures.map((failure) => [failure.part, failure.message]),
    [["firewall", "nft is broken"]],
  );
  const state = await host.read();
  assert.equal(state.firewall, undefined);
  assert.equal(state.routes.length, 3);
  host.close();
  emptyNamespace();
});

it("a device error leaves a new link down and a running link up", async () => {
  createUplink();
  const device = fakeDevice("kilo0");
  const configure = device.apply;
  const refuse = async () => {
    throw new Error("the port is taken");
  };
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device, firewall: createMemoryFirewall() });
  const apply = (create: boolean) =>
    host.apply(
      { ...NO_CHANGES, mesh: { ...CREATE_LINK, create }, device: DEVICE_CHANGE },
      AbortSignal.timeout(10_000),
    );

  device.apply = refuse;
  assert.deepEqual(
    (await apply(true)).map((failure) => [failure.part, failure.message]),
    [["device", "the port is taken"]],
  );
  await apply(false);
  assert.equal((await host.read()).mesh?.up, false);

  device.apply = configure;
  assert.deepEqual(await apply(false), []);
  assert.equal((await host.read()).mesh?.up, true);

  device.apply = refuse;
  await host.apply({ ...NO_CHANGES, device: DEVICE_CHANGE }, AbortSignal.timeout(10_000));
  assert.equal((await host.read()).mesh?.up, true);
  host.close();
  emptyNamespace();
});

it("sets the peers even if the listen port is in use", async () => {
  createUplink();
  const device = fakeDevice("kilo0");
  const configure = device.apply;
  device.apply = async (change, signal) => {
    if (change.listenPort !== undefined) throw busyPortError("kilo0", change.listenPort);
    await configure(change, signal);
  };
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device, firewall: createMemoryFirewall() });
  const changes = { ...NO_CHANGES, mesh: CREATE_LINK, device: DEVICE_CHANGE };
  const failures = await host.apply(changes, AbortSignal.timeout(10_000));
  assert.deepEqual(
    failures.map(({ part, code }) => [part, code]),
    [["device", "DEVICE_BUSY_PORT"]],
  );
  const { mesh } = await host.read();
  assert.deepEqual([mesh?.up, mesh?.device.peers.length], [false, DEVICE_CHANGE.peers.length]);
  host.close();
  emptyNamespace();
});

it("cleanup keeps the addresses of a link that has a foreign key", async () => {
  createUplink();
  const device = fakeDevice("kilo0");
  device.remove = async () => [];
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device, firewall: createMemoryFirewall() });
  const foreign = { ...DEVICE_CHANGE, privateKey: generateKey() };
  await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK, device: foreign }, AbortSignal.timeout(10_000));
  assert.deepEqual(await host.removeEverything(), { removed: [], failures: [] });
  assert.equal((await host.read()).mesh?.addresses.length, 2);
  host.close();
  emptyNamespace();
});

it("cleanup keeps a link that kg did not create, and removes kg's addresses from it", async () => {
  createUplink();
  const device = fakeDevice("kilo0");
  device.remove = async () => [];
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device, firewall: createMemoryFirewall() });
  await host.apply(
    { ...NO_CHANGES, mesh: CREATE_LINK, setRoutes: manyRoutes(2) },
    AbortSignal.timeout(10_000),
  );
  const { removed, failures } = await host.removeEverything();
  assert.deepEqual(failures, []);
  assert.ok(removed.includes("address 10.46.0.1/16 of link kilo0"), removed.join("\n"));
  assert.ok(removed.includes("address fd04::1/64 of link kilo0"), removed.join("\n"));
  const { mesh, routes } = await host.read();
  assert.deepEqual([mesh?.addresses, routes], [[], []]);
  assert.match(ip("route show dev eth0"), /default via 10\.0\.0\.254/, "the host's own routes are kept");
  host.close();
  emptyNamespace();
});

it("reports an IPv6 default route only if there is no IPv4 one", async () => {
  createUplink();
  const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
  const host = createHost({ links, device: fakeDevice("kilo0"), firewall: createMemoryFirewall() });
  ip("-4 route del default");
  ip("-6 route add default via fd00::2 dev eth0");
  assert.equal((await host.facts()).defaultRoute?.family, 6);
  ip("-4 route add default dev eth0");
  assert.equal((await host.facts()).defaultRoute?.family, 4);
  host.close();
  emptyNamespace();
});
