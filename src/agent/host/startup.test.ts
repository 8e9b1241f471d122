import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { parseAddress } from "../../ip/index.ts";
import { generateKey } from "../../linux/index.ts";
import { createMemoryHost } from "../../linux/testing/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { type DeviceStatus, EMPTY_DEVICE } from "../../wireguard/index.ts";
import { prefixOf } from "../testing/fake-cluster.test-kit.ts";
import { awaitFirstContact, NoContactError } from "./startup.ts";

const log = createLogger({ level: "none" });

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
