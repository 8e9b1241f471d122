import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseAddress, parsePrefix } from "../../ip/index.ts";
import { generateKey } from "../../linux/index.ts";
import { createMemoryHost, type MemoryHost } from "../../linux/testing/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { type DeviceStatus, EMPTY_DEVICE } from "../../wireguard/index.ts";
import { prefixOf } from "../testing/fake-cluster.test-kit.ts";
import { AgentHarness, mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";
import { applyBootGuard, awaitFirstContact, NoContactError } from "./startup.ts";

const log = createLogger({ level: "none" });

describe("applyBootGuard", () => {
  it("blocks traffic from the pod CIDR in the CNI file that survived the reboot", async () => {
    const host = booted();
    await applyBootGuard({ host, log });
    const { routes, rules } = await host.read();
    assert.deepEqual(
      rules.map(({ from, to, table }) => [from?.text, to, table]),
      [["10.244.0.0/24", undefined, 1107]],
    );
    assert.deepEqual(
      routes.map(({ kind, destination, table }) => [kind, destination.text, table]),
      [["unreachable", "0.0.0.0/0", 1107]],
    );
  });

  it("also does so if kg tunnel has already created an empty link", async () => {
    const host = booted();
    await host.apply({ ...NOTHING, mesh: MAKE_LINK }, new AbortController().signal);
    await applyBootGuard({ host, log });
    const { routes, rules } = await host.read();
    assert.deepEqual([routes.length, rules.length], [1, 1]);
  });

  it("changes nothing on a second start", async () => {
    const host = booted();
    await applyBootGuard({ host, log });
    const { mutations } = host;
    await applyBootGuard({ host, log });
    assert.equal(host.mutations, mutations);
  });

  it("does nothing without a CNI file", async () => {
    const host = createMemoryHost();
    await applyBootGuard({ host, log });
    assert.equal(host.mutations, 0);
  });

  it("is undone completely by the first reconcile", async () => {
    mockTimers();
    const [usual, guarded] = [new AgentHarness(), new AgentHarness()];
    try {
      guarded.host.cni = booted().cni;
      await applyBootGuard({ host: guarded.host, log });
      for (const harness of [usual, guarded]) await harness.converge();
      const [{ routes, rules }, other] = [await guarded.host.read(), await usual.host.read()];
      assert.deepEqual({ routes, rules }, { routes: other.routes, rules: other.rules });
    } finally {
      await Promise.all([usual.agent.stop(), guarded.agent.stop()]);
      restoreTimers();
    }
  });

  it("does nothing on a host whose mesh is already configured", async () => {
    mockTimers();
    const harness = new AgentHarness();
    try {
      await harness.converge();
      const { mutations } = harness.host;
      await applyBootGuard({ host: harness.host, log });
      assert.equal(harness.host.mutations, mutations);
    } finally {
      await harness.agent.stop();
      restoreTimers();
    }
  });
});

const NOTHING = { setRoutes: [], removeRoutes: [], addRules: [], removeRules: [] };
const MAKE_LINK = { create: true, addAddresses: [], removeAddresses: [] };

function booted(): MemoryHost {
  const host = createMemoryHost();
  const range = parsePrefix("10.244.0.0/24");
  assert.ok(range);
  host.cni = { ranges: [range], mtu: 1420 };
  return host;
}

describe("awaitFirstContact with an unreachable API server", () => {
  it("fails if the host has only the empty link that kg tunnel creates", async () => {
    assert.ok((await outcomeWith(EMPTY_DEVICE)) instanceof NoContactError);
  });

  it("keeps waiting if a mesh is configured", async () => {
    assert.equal(await outcomeWith({ ...EMPTY_DEVICE, privateKey: generateKey() }), "waits");
  });

  it("removes the mesh route to the API server once the server's name resolves", async () => {
    const route = {
      kind: "unicast",
      destination: prefixOf("10.0.2.1/32"),
      link: "mesh",
      table: 254,
      metric: 0,
    } as const;
    const state = { routes: [route], rules: [] };
    let removed = 0;
    const host = {
      readDevice: async () => ({ ...EMPTY_DEVICE, privateKey: generateKey() }),
      read: async () => state,
      apply: async () => {
        removed += 1;
        return [];
      },
    };
    let calls = 0;
    const apiServer = () => {
      calls += 1;
      return calls < 3 ? [] : [parseAddress("10.0.2.1") ?? assert.fail()];
    };
    const clock = createFakeClock();
    void awaitFirstContact(
      {
        nodes: { synced: false, lastError: undefined },
        host,
        apiServer,
        proxiedServers: () => [],
        log,
        clock,
      },
      new AbortController().signal,
    );
    assert.equal(calls, 1, "the first call starts the DNS lookup");
    for (const expected of [0, 1]) {
      await clock.advance(30_000);
      assert.equal(removed, expected);
    }
  });
});

async function outcomeWith(device: DeviceStatus): Promise<unknown> {
  const nodes = { synced: false, lastError: new Error("ECONNREFUSED") };
  const host = Object.assign(createMemoryHost(), { readDevice: async () => device });
  const clock = createFakeClock();
  const contact = awaitFirstContact(
    { nodes, host, apiServer: () => [], proxiedServers: () => [], log, clock },
    new AbortController().signal,
  );
  return Promise.race([contact.catch((error: unknown) => error), clock.advance(30_000).then(() => "waits")]);
}
