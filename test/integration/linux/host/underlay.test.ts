/** The routes and the rule for WireGuard's own packets, on a real kernel. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { createHost, type HostDriver, LinkRoles } from "../../../../src/linux/index.ts";
import { CREATE_LINK, NO_CHANGES } from "../../../../src/linux/testing/host-fixtures.test-kit.ts";
import { createMemoryFirewall } from "../../../../src/linux/testing/index.ts";
import { prefix } from "../../../../src/mesh/fixtures.test-kit.ts";
import {
  diffHost,
  type HostState,
  isEmptyChange,
  MAIN_TABLE,
  RULE_PRIORITY,
  UNDERLAY_TABLE,
} from "../../../../src/mesh/index.ts";
import { fakeDevice } from "./fake-device.ts";
import { createUplink, emptyNamespace, ip, ipBatch, requireFreshNamespace } from "./namespace.ts";

const signal = new AbortController().signal;
requireFreshNamespace();

const STANDBYS = [prefix("10.2.0.2/32"), prefix("fd02::2/128")];

const PLANNED: HostState = {
  routes: STANDBYS.flatMap((destination) => [
    { kind: "unicast", destination, link: "mesh", table: MAIN_TABLE, metric: 0 },
    { kind: "underlay", destination, table: UNDERLAY_TABLE, metric: 0 },
  ]),
  rules: ["0.0.0.0/1", "8000::/1"].map((half) => ({
    priority: RULE_PRIORITY,
    to: prefix(half),
    sourcePort: 51820,
    table: UNDERLAY_TABLE,
  })),
};

const wireguardRoute = (address: string) => ip(`route get ${address} ipproto udp sport 51820`);

describe("an underlay route", () => {
  let host: HostDriver;

  beforeEach(async () => {
    createUplink();
    const links = new LinkRoles({ mesh: "kilo0", private: "eth0" });
    host = createHost({ links, device: fakeDevice("kilo0"), firewall: createMemoryFirewall() });
    await host.apply({ ...NO_CHANGES, mesh: CREATE_LINK }, signal);
  });

  afterEach(async () => {
    await converge({ routes: [], rules: [] });
    host.close();
    emptyNamespace();
  });

  async function converge(state: HostState): Promise<void> {
    const diff = async () => diffHost(state, await host.read(), { now: 0 });
    assert.deepEqual(await host.apply(await diff(), signal), []);
    assert.ok(isEmptyChange(await diff()));
  }

  it("takes only WireGuard's packets out of the mesh", async () => {
    await converge(PLANNED);
    assert.match(wireguardRoute("10.2.0.2"), /via 10\.0\.0\.254 dev eth0/);
    assert.match(ip("route get 10.2.0.2 ipproto udp sport 1024 dport 51820"), /dev kilo0/);
  });

  it("follows the best route of the host", async () => {
    await converge(PLANNED);
    assert.throws(() => wireguardRoute("fd02::2"), /unreachable|No route/);
    ipBatch([
      "route add 10.2.0.0/16 nexthop via 10.0.0.7 nexthop via 10.0.0.8",
      "route add 10.2.0.0/16 via 10.0.0.9 metric 10",
      "route add fd02::/16 via fe80::1 dev eth0 mtu 1300",
    ]);
    await converge(PLANNED);
    assert.match(wireguardRoute("10.2.0.2"), /via 10\.0\.0\.7 dev eth0/);
    assert.match(wireguardRoute("fd02::2"), /via fe80::1 dev eth0 .*mtu (lock )?1300/);
  });
});
