import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { type KubeClient, LEASES, NODES, PEERS, StatusError, UnreachableError } from "../../kube/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { ApiMonitor } from "./api-monitor.ts";

function setUp() {
  const clock = createFakeClock();
  const monitor = new ApiMonitor(clock);
  /** Returns a client whose requests all end with this HTTP status, or with no response for 0. */
  const responding = (status: number) => {
    const respond = async (_resource: unknown, options: { onOpen?: () => void } | undefined) => {
      if (status === 0) throw new UnreachableError("ECONNREFUSED", "refused");
      if (status !== 200) throw new StatusError(status, "Reason", `status ${status}`);
      options?.onOpen?.();
    };
    const client = { get: respond, list: respond, watch: respond, patchStatus: respond };
    return monitor.observe(client as unknown as KubeClient);
  };
  const denials = () => monitor.status().denials.map(({ verb, resource }) => `${verb} ${resource}`);
  return { clock, monitor, responding, denials };
}

describe("ApiMonitor", () => {
  it("keeps a denial until the same request succeeds, or for ten minutes", async () => {
    const { clock, responding, denials } = setUp();
    await assert.rejects(responding(403).list(PEERS), { status: 403 });
    await assert.rejects(responding(403).patchStatus(PEERS, "a", {}, { kind: "merge" }));
    await responding(200).list(NODES);
    assert.deepEqual(denials(), ["list peers", "patch peers/status"]);
    await responding(200).watch(PEERS, { initialEvents: true, timeoutSeconds: 1, onEvent() {} });
    assert.deepEqual(denials(), ["patch peers/status"]);
    await clock.advance(600_000);
    assert.deepEqual(denials(), []);
  });

  it("reports an outage until any request succeeds", async () => {
    const { clock, monitor, responding } = setUp();
    await responding(200).list(NODES);
    const lastContactAt = clock.now();
    await clock.advance(5_000);
    await assert.rejects(responding(0).get(LEASES, "a"));
    const lastError = {
      at: clock.now(),
      verb: "get",
      resource: "leases",
      status: undefined,
      message: "refused",
    };
    assert.deepEqual(monitor.status(), { lastContactAt, lastError, denials: [] });
    await responding(200).list(NODES);
    assert.equal(monitor.status().lastError, undefined);
  });

  it("reports a missing CRD, but not a missing object or a conflict", async () => {
    const { monitor, responding } = setUp();
    for (const status of [404, 409, 410]) {
      await assert.rejects(responding(status).get(LEASES, "a"));
      assert.equal(monitor.status().lastError, undefined);
    }
    await assert.rejects(responding(404).list(PEERS));
    assert.equal(monitor.status().lastError?.status, 404);
  });
});
