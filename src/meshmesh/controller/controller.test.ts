/** The reconcile loop against an in-memory API server without Cilium. The lab tests cover whole meshes. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { describe, it, type TestContext } from "node:test";
import { CONFIG_MAPS, type KubeClient, type Resource, SECRETS, StatusError } from "../../kube/index.ts";
import { createMemoryServer, FORBIDDEN } from "../../kube/memory-server.test-kit.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { createLogger } from "../../telemetry/index.ts";
import { DEFAULT_CILIUM_OPTIONS, IDENTITY, REQUESTS, STATE, STATUS } from "../model/index.ts";
import { loadIdentity } from "../records/index.ts";
import { Controller } from "./controller.ts";
import { createMetrics } from "./metrics.ts";

/**
 * @param beforePatch runs before each of the controller's writes, and may throw to fail it
 * @param forbidden the name of an object that cannot be read
 */
async function start(
  t: TestContext,
  beforePatch: (name: string) => unknown,
  forbidden = "",
  transport = "udp",
) {
  const clock = createFakeClock();
  const server = createMemoryServer(clock);
  const memory = server.client();
  await memory.create(SECRETS, { metadata: { name: IDENTITY.name } });
  for (const { name } of [STATE, STATUS, REQUESTS]) await memory.create(CONFIG_MAPS, { metadata: { name } });

  const keyOf = (resource: Resource, fieldSelector = "") =>
    `${resource.plural}/${fieldSelector.split("=")[1]}`;
  const watches = new Map();
  async function patch(resource: Resource, name: string, body: object) {
    const object = await memory.patch(resource, name, body, { kind: "merge" });
    clock.after(5, () => watches.get(`${resource.plural}/${name}`)?.({ type: "MODIFIED", object }));
    return object;
  }
  const client = {
    create: memory.create,
    async patch(resource: Resource, name: string, body: object) {
      await beforePatch(name);
      return patch(resource, name, body);
    },
    async listPage(resource: Resource, { fieldSelector = "" }) {
      if (fieldSelector === `metadata.name=${forbidden}`) throw FORBIDDEN;
      return {
        items: [server.objects.get(keyOf(resource, fieldSelector)) ?? []].flat(),
        resourceVersion: "1",
      };
    },
    watch(resource: Resource, { fieldSelector, onEvent, signal }: Parameters<KubeClient["watch"]>[1]) {
      watches.set(keyOf(resource, fieldSelector), onEvent);
      return new Promise((_, reject) => signal?.addEventListener("abort", () => reject(signal.reason)));
    },
  };
  const settings = { meshName: "meshmesh", gossip: { seeds: [], transport }, cilium: DEFAULT_CILIUM_OPTIONS };
  const log = createLogger({ level: "error", write() {} });
  const controller = new Controller(
    { settings, client, clock, log, namespace: "test", version: "1", metrics: createMetrics() } as never,
    { mayWrite: () => true, restart: assert.fail },
  );
  t.after(() => controller.stop());
  return { clock, server, patch, controller };
}

describe("the controller", () => {
  it("keeps an identity that is restored while it generates one", async (t) => {
    const pem = String(generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" }));
    const data = { [IDENTITY.key]: Buffer.from(pem).toString("base64") };
    const { clock, server, patch, controller } = await start(
      t,
      (name): unknown => name === IDENTITY.name && patch(SECRETS, name, { data }),
    );
    await clock.advance(5_000);
    assert.deepEqual(server.object(SECRETS, IDENTITY.name)?.data, data);
    assert.equal(controller.status?.key, loadIdentity(pem).key);
  });

  it("reports the previous run's orphans until it has read Cilium's objects", async (t) => {
    const { clock, patch, controller } = await start(t, () => {}, "cilium-clustermesh");
    const previous = JSON.stringify({ clusters: [], problems: [], orphans: ["old"] });
    await patch(CONFIG_MAPS, STATUS.name, { data: { [STATUS.key]: previous } });
    await clock.advance(1_000);
    assert.deepEqual(controller.status?.orphans, ["old"]);
  });

  it("suggests gossip over TCP if a Service with both protocols gets no address", async (t) => {
    const adviceFor = async (transport: string) => {
      const { clock, controller } = await start(t, () => {}, "", transport);
      await clock.advance(10_000);
      return (
        controller.status?.problems.find(({ code }) => code === "no-gossip-address")?.fix ?? assert.fail()
      );
    };
    assert.match(await adviceFor("udp"), /gossip\.transport=tcp/);
    assert.doesNotMatch(await adviceFor("tcp"), /gossip\.transport/);
  });

  it("backs off from a write that fails with a different message each time", async (t) => {
    let attempts = 0;
    const { clock, controller } = await start(t, (name) => {
      if (name === STATE.name) throw new StatusError(500, "InternalError", `request ${++attempts} failed`);
    });
    await clock.advance(10_000);
    assert.ok(controller.status?.problems.some(({ code }) => code === "cannot-write"));
    assert.ok(attempts >= 2 && attempts < 50, `${attempts} attempts`);
  });

  it("slows down if another writer undoes each write", async (t) => {
    let writes = 0;
    const { clock, patch } = await start(t, (name) => {
      if (name !== STATE.name) return;
      writes++;
      clock.after(20, () => void patch(CONFIG_MAPS, name, { binaryData: null }));
    });
    await clock.advance(10_000);
    writes = 0;
    await clock.advance(10_000);
    assert.ok(writes >= 5 && writes <= 21, `${writes} writes`);
  });
});
