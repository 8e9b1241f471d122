/** The agent repairs drift, and reports and retries failed operations without blocking the others. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { parseInterfaceAddress } from "../../ip/index.ts";
import { generateKey } from "../../linux/index.ts";
import type { HostChanges } from "../../mesh/index.ts";
import { EMPTY_DEVICE } from "../../wireguard/index.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";

const BASTION: HostChanges = {
  mesh: { create: true, up: true, addAddresses: [], removeAddresses: [] },
  device: {
    privateKey: generateKey(),
    peers: [{ kind: "add", publicKey: keyOf(50), allowedIPs: [], persistentKeepalive: 0 }],
  },
  setRoutes: [],
  removeRoutes: [],
  addRules: [],
  removeRules: [],
};

describe("drift", () => {
  let harness: AgentHarness;

  beforeEach(async () => {
    mockTimers();
    harness = new AgentHarness();
    await harness.converge();
  });

  afterEach(async () => {
    await harness.agent.stop();
    restoreTimers();
  });

  it("stays ready if reporting the status throws", async () => {
    harness.metrics.reconciles.add = () => {
      throw new Error("broken metric");
    };
    await harness.advance(35_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.ok(harness.lines.some(({ msg }) => msg === "internal error while reporting the status"));
  });

  it("restores a deleted route at once, with one call", async () => {
    const { kernel } = harness.host;
    const [key] =
      [...kernel.routes].find(([, { route }]) => route.destination.text === "10.244.2.0/24") ?? [];
    assert.ok(key);
    const before = harness.host.mutations;
    harness.host.changeExternally("routes", () => kernel.routes.delete(key));
    await harness.advance(1_000);
    assert.ok(kernel.routes.has(key));
    assert.equal(harness.host.mutations - before, 1);
  });

  it("reports a repair from the loss of a route until it is restored, but not for a changed address", async () => {
    harness.host.changeExternally("links", () => {});
    assert.equal(harness.agent.isRepairing, false);
    harness.host.changeExternally("routes", () => harness.host.kernel.routes.clear());
    assert.equal(harness.agent.isRepairing, true);
    await harness.advance(1_000);
    assert.equal(harness.agent.isRepairing, false);
  });

  it("rewrites a flushed firewall table at once, and touches nothing else", async () => {
    const { firewall } = harness.host;
    const before = harness.host.mutations;
    harness.host.changeExternally("firewall", () => {
      harness.host.firewall = undefined;
    });
    await harness.advance(1_000);
    assert.deepEqual(harness.host.firewall, firewall);
    assert.equal(harness.host.mutations - before, 1);
  });

  it("sends to every peer at once when the host's address changes", async () => {
    const move = (text: string) => {
      const address = parseInterfaceAddress(text);
      assert.ok(address);
      harness.host.changeExternally("links", ({ links }) => {
        const link = links.get("private");
        assert.ok(link);
        link.addresses = [...link.addresses.slice(0, 1), address];
      });
    };
    await harness.advance(60_000);
    assert.deepEqual(harness.announced, [], "nothing is sent while idle");
    harness.cluster.connection = "writes-down";
    move("198.51.100.99/24");
    await harness.advance(500);
    assert.deepEqual(harness.announced, [[keyOf(3)]]);
    assert.deepEqual(
      harness.closedAddresses,
      ["198.51.100.1"],
      "connections from the old address are closed",
    );
    await harness.advance(60_000);
    assert.equal(harness.announced.length, 1);
    assert.equal(harness.closedAddresses.length, 1);
  });

  it("recreates a deleted link and initiates handshakes, and keeps the unreachable routes meanwhile", async () => {
    const { host } = harness;
    const guards = () =>
      [...host.kernel.routes.values()].filter(({ route }) => route.kind === "unreachable").length;
    const guarded = guards();
    assert.ok(guarded > 0);
    const called = harness.handshakeRetries.length;
    harness.peersAnswer = false;
    host.changeExternally("links", (kernel) => kernel.removeLink("mesh"));
    assert.equal(guards(), guarded);
    await harness.advance(1_500);
    assert.ok(harness.peer(keyOf(3)));
    assert.ok(host.kernel.links.get("mesh")?.up);
    assert.ok([...host.kernel.routes.values()].some(({ route }) => route.link === "mesh"));
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.ok(harness.handshakeRetries.slice(called).flat().includes(keyOf(3)));
  });

  it("removes a foreign WireGuard peer at the next resync, but keeps a foreign route", async () => {
    const { host } = harness;
    const [own] = harness.device.peers;
    assert.ok(own);
    host.device = {
      ...harness.device,
      peers: [...harness.device.peers, { ...own, publicKey: keyOf(77), allowedIPs: [] }],
    };
    const [some] = host.kernel.routes.values();
    assert.ok(some);
    host.kernel.routes.set("foreign", { ...some, protocol: 4 });
    await harness.advance(31_000);
    assert.equal(harness.peer(keyOf(77)), undefined);
    assert.ok(host.kernel.routes.has("foreign"));
  });

  it("changes nothing for kernel events that leave no difference", async () => {
    const before = harness.host.mutations;
    for (const kind of ["links", "routes", "rules", "firewall", "overrun"] as const) {
      harness.host.changeExternally(kind);
      await harness.advance(1_000);
    }
    assert.equal(harness.host.mutations, before);
  });
});

describe("failing host operations", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("retries a failed route, logs it once, stays unready and applies everything else", async () => {
    const harness = new AgentHarness();
    harness.host.failWhen((operation) =>
      /add route 10\.244\.2\.0\/24 via/.test(operation)
        ? new Error(`cannot ${operation}: out of memory`)
        : undefined,
    );
    harness.agent.start();
    await harness.advance(20_000);
    assert.match(harness.agent.status.notReady.join(), /^apply: .*10\.244\.2\.0\/24.*out of memory/);
    assert.ok(harness.peer(keyOf(3)), "WireGuard is configured");
    assert.ok(harness.host.firewall, "the firewall too");
    assert.equal(harness.cluster.annotationOf("a1", "key"), harness.publicKey, "and the node is announced");
    assert.equal(harness.warnings().filter(({ msg }) => msg === "cannot apply").length, 1);
    assert.ok(harness.metric('kilo_errors_total{event="apply"}') >= 3, "it was retried");

    harness.host.failWhen(undefined);
    await harness.advance(31_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    assert.equal(harness.lines.filter(({ msg }) => msg === "no longer: cannot apply").length, 1);
    await harness.agent.stop();
  });

  it("backs off, and retries only what is missing", async () => {
    const harness = new AgentHarness();
    harness.host.failWhen((operation) =>
      /firewall/.test(operation) ? new Error("nft is broken") : undefined,
    );
    harness.agent.start();
    await harness.advance(5_000);
    const settled = harness.host.mutations;
    const applies = harness.applied.length;
    const counted = harness.metric("kilomesh_applies_total");
    await harness.advance(300_000);
    assert.equal(harness.host.mutations, settled);
    assert.equal(
      harness.metric("kilomesh_applies_total"),
      counted,
      "an attempt that changes nothing is not counted as an apply",
    );
    assert.ok(harness.applied.length - applies <= 60, `${harness.applied.length - applies} tries in 300 s`);
    await harness.agent.stop();
  });

  it("writes the CNI file only after the firewall, and logs neither as written before it is", async () => {
    const harness = new AgentHarness();
    harness.host.failWhen((operation) => (/firewall/.test(operation) ? new Error("nft crashed") : undefined));
    harness.agent.start();
    await harness.advance(3_000);
    assert.equal(harness.host.counters.cniWrites, 0);
    assert.doesNotMatch(JSON.stringify(harness.lines), /"written"/);
    harness.host.failWhen(undefined);
    await harness.advance(30_000);
    assert.equal(harness.host.counters.cniWrites, 1);
    assert.ok(harness.lines.some(({ firewall, cni }) => firewall === "written" && cni === "written"));
    await harness.agent.stop();
  });

  it("keeps updating WireGuard and routes while the firewall cannot be written", async () => {
    const harness = new AgentHarness();
    harness.host.failWhen((operation) =>
      /firewall/.test(operation) ? new Error(`cannot ${operation}: table filter is incompatible`) : undefined,
    );
    harness.agent.start();
    await harness.advance(3_000);
    assert.match(harness.agent.status.notReady.join(), /^apply: .*firewall.*incompatible/);
    assert.ok(harness.peer(keyOf(3)));
    harness.cluster.annotate("b1", { "kilo.squat.ai/endpoint": "203.0.113.77:51820" });
    await harness.advance(1_000);
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.77:51820");
    const destinations = [...harness.host.kernel.routes.values()].map(({ route }) => route.destination.text);
    assert.ok(destinations.includes("10.244.2.0/24"));
    await harness.agent.stop();
  });

  it("keeps updating peers when the port of a forced endpoint is in use, and reports it", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    harness.host.kernel.takenPort = 4000;
    harness.cluster.annotate("a1", { "kilo.squat.ai/force-endpoint": "198.51.100.1:4000" });
    await harness.advance(1_000);
    assert.match(harness.agent.status.notReady.join(), /^apply: .*UDP port 4000 is taken/);
    harness.cluster.annotate("b1", { "kilo.squat.ai/endpoint": "203.0.113.77:51820" });
    harness.cluster.setNode(
      nodeOf({
        name: "c1",
        location: "C",
        podCIDR: "10.244.3.0/24",
        key: keyOf(4),
        endpoint: "203.0.113.4:51820",
      }),
    );
    await harness.advance(1_000);
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.77:51820");
    assert.ok(harness.peer(keyOf(4)));
    assert.equal(harness.device.listenPort, 51820);
    // Roaming still works: a learned endpoint is not overwritten.
    harness.receiveHandshake(keyOf(3), "203.0.113.99:51820");
    await harness.advance(60_000);
    assert.equal(harness.endpointOf(keyOf(3)), "203.0.113.99:51820");
    await harness.agent.stop();
  });

  it("leaves a link with another private key untouched under --create-interface=false, and reports it", async () => {
    const harness = new AgentHarness({ agent: { createInterface: false } });
    await harness.host.apply(BASTION, new AbortController().signal);
    const [before, { device }] = [harness.host.mutations, harness.host];
    harness.agent.start();
    await harness.advance(60_000);
    assert.match(harness.agent.status.notReady.join(), /^apply: cannot use kilo0: .*different private key/);
    assert.equal(harness.host.mutations, before);
    assert.deepEqual(harness.host.device, device);

    // Once the link is empty the agent uses it, and recognizes it after a restart.
    harness.host.device = EMPTY_DEVICE;
    await harness.advance(31_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    await harness.restart();
    await harness.advance(3_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    await harness.agent.stop();
  });

  it("changes nothing while the host cannot be read, reports it and recovers", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    const before = harness.host.mutations;
    const read = harness.host.read.bind(harness.host);
    harness.host.read = async () => {
      throw new Error("cannot list routes: Too many open files");
    };
    harness.host.changeExternally("routes");
    await harness.advance(5_000);
    assert.match(harness.agent.status.notReady.join(), /^apply: cannot list routes/);
    assert.equal(harness.host.mutations, before);
    harness.host.read = read;
    await harness.advance(31_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    await harness.agent.stop();
  });
});

describe("the local node", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  it("is announced without a pod CIDR, and stays unready until it has one", async () => {
    const harness = new AgentHarness();
    const own = harness.cluster.nodes.get("a1");
    assert.ok(own);
    harness.cluster.setNode({ ...own, spec: {} });
    harness.agent.start();
    await harness.advance(5_000);
    assert.match(
      harness.agent.status.notReady.join(),
      /^device: this node is excluded from the mesh: .*podCIDR/,
    );
    assert.equal(harness.cluster.annotationOf("a1", "key"), harness.publicKey);
    const [now] = [harness.cluster.nodes.get("a1")];
    assert.ok(now);
    harness.cluster.setNode({ ...now, spec: { podCIDR: "10.244.0.0/24" } });
    await harness.advance(1_000);
    assert.deepEqual(harness.agent.status.notReady, []);
    await harness.agent.stop();
  });

  it("never exposes its private key in the log, metrics, status or annotations", async () => {
    const harness = new AgentHarness();
    await harness.converge();
    await harness.advance(60_000);
    const secret = harness.privateKey.revealText();
    assert.ok(!JSON.stringify(harness.lines).includes(secret));
    assert.ok(!harness.metrics.registry.render().includes(secret));
    assert.ok(!JSON.stringify(harness.agent.status).includes(secret));
    assert.ok(!JSON.stringify(harness.cluster.writes).includes(secret));
    await harness.agent.stop();
  });
});

it("a new device that takes its key but no peer does not count as working", async (t) => {
  mockTimers();
  const harness = new AgentHarness();
  t.after(async () => {
    await harness.agent.stop();
    restoreTimers();
  });
  const { kernel } = harness.host;
  const changeDevice = kernel.changeDevice.bind(kernel);
  kernel.changeDevice = (name, device, change) => {
    if (change.peers.length > 0) throw new Error("cannot add peers");
    return changeDevice(name, device, change);
  };
  harness.agent.start();
  await harness.advance(2_000);
  assert.equal((await harness.host.read()).mesh?.up, true);
  assert.equal(harness.agent.wireguardWorks, false);
});
