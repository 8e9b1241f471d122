/** a1 has been in the mesh, and reboots. Its state folder and its CNI file survive. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { containsAddress, type Prefix } from "../../ip/index.ts";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import { address, key, peer } from "../../mesh/fixtures.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { applyBootBlock, type BootDependencies } from "../host/startup.ts";
import { nodeOf } from "../testing/fake-cluster.test-kit.ts";
import {
  AgentHarness,
  DEFAULTS,
  mockTimers,
  restoreTimers,
  threeNodes,
} from "../testing/harness.test-kit.ts";

const FLANNEL = { ...DEFAULTS.mesh, compatibility: "flannel", encapsulate: "never", cni: false } as const;

const PLACES = {
  ownPod: "10.244.0.9",
  neighbourPod: "10.244.1.9",
  remotePod: "10.244.2.9",
  remoteNode: "10.0.2.1",
  tunnel: "10.4.0.2",
  phone: "10.5.0.1",
  phone6: "fd05::1",
  neighbour: "10.0.1.2",
  internet: "192.0.2.1",
};

const placesIn = (prefixes: readonly (Prefix | undefined)[] = []) =>
  Object.entries(PLACES)
    .filter(([, text]) => prefixes.some((prefix) => prefix && containsAddress(prefix, address(text))))
    .map(([name]) => name);

describe("after a reboot", () => {
  let harness: AgentHarness;
  let mesh: BootDependencies["options"];

  async function join(options = DEFAULTS.mesh, nodes = threeNodes()): Promise<void> {
    mesh = options;
    const peers = [peer("phone", { publicKey: key(9), allowedIPs: ["10.5.0.1/32", "fd05::1/128"] })];
    harness = new AgentHarness({ nodes, peers, agent: { mesh } });
    harness.agent.start();
    await harness.advance(3_000);
  }

  function rebooted(addresses = ["10.0.1.1/24"]): MemoryHost {
    return Object.assign(createMemoryHost({ addresses }), { cni: harness.host.cni });
  }

  async function start(host: MemoryHost, overrides: Partial<BootDependencies> = {}) {
    await applyBootBlock({
      host,
      files: { read: async (name) => harness.files.get(name), write: async () => assert.fail() },
      options: mesh,
      apiServer: [],
      apiServerPorts: [443],
      nameServers: [],
      connections: { read: async () => [] },
      hasKiloRoutes: () => false,
      log: createLogger({ level: "none" }),
      ...overrides,
    });
    const { firewall, rules } = await host.read();
    return {
      firewall,
      closed: placesIn(firewall?.sets.remote_internal),
      sources: placesIn(rules.map(({ from }) => from)),
    };
  }

  beforeEach(mockTimers);
  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("nothing reaches a mesh address, and no pod's packet is forwarded", async () => {
    await join();
    const host = rebooted();
    const { firewall, closed, sources } = await start(host);
    assert.deepEqual(closed, ["neighbourPod", "remotePod", "remoteNode", "tunnel", "phone", "phone6"]);
    assert.deepEqual(placesIn(firewall?.sets.own_pods), ["ownPod"]);
    assert.deepEqual([firewall?.sets.gateway_hops, firewall?.sets.host_direct], [[], []]);
    assert.deepEqual(sources, ["ownPod", "neighbourPod", "remotePod"]);
    assert.deepEqual(
      (await host.read()).routes.map(({ kind, destination, table }) => [kind, destination.text, table]),
      [["unreachable", "0.0.0.0/0", 1107]],
    );
  });

  it("the host finds the API server, etcd and DNS although they or the host have moved", async () => {
    await join();
    const moved = { apiServer: [address(PLACES.remotePod)], nameServers: [address(PLACES.phone6)] };
    const host = rebooted(["10.0.2.7/24", "10.244.1.7/24"]);
    await start(host);
    const { firewall, closed, sources } = await start(host, moved);
    assert.deepEqual(closed, ["remotePod", "tunnel", "phone", "phone6"]);
    assert.ok(!sources.includes("neighbourPod"), "the host's own address is in that range now");
    assert.deepEqual(placesIn(firewall?.sets.host_direct), ["phone6"]);
    const servers = placesIn(firewall?.sets.remote_nodes);
    assert.deepEqual(
      closed.filter((name) => !servers.includes(name)),
      ["tunnel"],
    );
    assert.ok([443, 2379, 2380].every((port) => firewall?.controlPlanePorts?.includes(port)));
  });

  it("the host keeps a datastore or proxy that it already reaches outside the mesh", async () => {
    await join();
    const open = [
      { remote: address(PLACES.phone), remotePort: 5432, state: "established", timeouts: 0 },
      { remote: address(PLACES.internet), remotePort: 443, state: "established", timeouts: 0 },
      { remote: address(PLACES.remoteNode), remotePort: 3128, state: "connecting", timeouts: 0 },
    ] as const;
    const host = rebooted();
    const first = await start(host, { connections: { read: async (isWanted) => open.filter(isWanted) } });
    assert.deepEqual(placesIn(first.firewall?.sets.host_direct), ["phone"]);
    const whileReconnecting = await start(host);
    assert.deepEqual(placesIn(whileReconnecting.firewall?.sets.host_direct), ["phone"]);
  });

  it("the file of an older agent closes the pod ranges, and the CNI file alone the host's own", async () => {
    await join();
    const { barrier: _, ...older } = JSON.parse(harness.files.get("blocked.json") ?? "");
    harness.files.set("blocked.json", JSON.stringify(older));
    assert.deepEqual((await start(rebooted())).closed, ["neighbourPod", "remotePod", "tunnel"]);
    harness.files.set("blocked.json", "{");
    const { closed, sources } = await start(rebooted());
    assert.deepEqual([closed, sources], [["tunnel"], ["ownPod"]]);
  });

  it("another CNI's overlay is dropped too, unless the host has been cleaned up", async () => {
    await join(FLANNEL);
    const { firewall, sources } = await start(rebooted());
    assert.deepEqual([firewall?.overlayPorts, firewall?.sets.overlay_direct], [[8472], []]);
    assert.ok(sources.includes("ownPod"));
    harness.files.clear();
    assert.equal((await start(rebooted())).firewall, undefined);
  });

  it("a host that has never joined the mesh keeps the other CNI's traffic", async () => {
    await join(FLANNEL, [nodeOf({ name: "a1", location: "A" }), ...threeNodes().slice(1)]);
    assert.ok(harness.files.has("blocked.json"));
    const { firewall, sources } = await start(rebooted());
    assert.deepEqual([firewall, sources], [undefined, []]);
  });

  it("the empty link of kg tunnel does not count as a mesh, and a second start changes nothing", async () => {
    await join();
    const host = rebooted();
    const nothing = { setRoutes: [], removeRoutes: [], addRules: [], removeRules: [] };
    const link = { create: true, addAddresses: [], removeAddresses: [] };
    await host.apply({ ...nothing, mesh: link }, new AbortController().signal);
    assert.ok((await start(host)).closed.includes("phone"));
    const { mutations } = host;
    await start(host);
    assert.equal(host.mutations, mutations);
  });

  it("a host with a mesh, or with Kilo's routes, is left alone", async () => {
    await join();
    const { mutations } = harness.host;
    await start(harness.host);
    assert.equal(harness.host.mutations, mutations);
    assert.equal((await start(rebooted(), { hasKiloRoutes: () => true })).firewall, undefined);
  });

  it("the first reconcile removes the whole block, also from a mesh that has changed", async (t) => {
    await join();
    const [usual, blocked] = [new AgentHarness(), new AgentHarness()];
    t.after(() => Promise.all([usual.agent.stop(), blocked.agent.stop()]));
    assert.ok((await start(blocked.host)).closed.includes("phone"));
    const stateOf = async (each: AgentHarness) => {
      await each.converge();
      const { routes, rules, firewall } = await each.host.read();
      return { routes, rules, firewall };
    };
    assert.deepEqual(await stateOf(blocked), await stateOf(usual));
  });
});
