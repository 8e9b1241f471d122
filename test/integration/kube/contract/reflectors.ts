/** Reflectors across server restarts, outages and expired resource versions. */
import assert from "node:assert/strict";
import { after, afterEach, before, describe, it } from "node:test";
import { projectNode } from "../../../../src/api/index.ts";
import { createReflector, NODES, type Reflector, type ReflectorOptions } from "../../../../src/kube/index.ts";
import type { NodeObject } from "../../../../src/mesh/index.ts";
import { eventually, type Fixture, openFixture } from "./fixture.ts";
import type { ServerUnderTest } from "./suite.ts";

/** Time allowed for a reflector to catch up after the server returns. */
const RECOVERY_TIMEOUT_MS = 15_000;

export function reflectorContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: reflectors`, () => {
    let fixture: Fixture;
    const reflectors: Reflector<NodeObject>[] = [];
    before(async () => {
      fixture = await openFixture(open);
    });
    afterEach(() => Promise.all(reflectors.splice(0).map((reflector) => reflector.stop())));
    after(() => fixture.close());

    for (const watchList of [false, true]) {
      it(`lists and watches using ${watchList ? "WatchList or its fallback" : "a paginated list"}`, async () => {
        const prefix = watchList ? "w" : "f";
        const keys = [1, 2, 3].map((number) => `${prefix}${number}`);
        await fixture.createNodes(...keys);
        const { reflector, log } = newReflector({ pageSize: 2, watchList });
        reflector.start();
        await eventually("synced and live", () => reflector.synced && reflector.live);
        for (const key of keys) assert.ok(reflector.items().has(fixture.name(key)));
        log.length = 0;
        await annotate(`${prefix}1`, "1");
        await fixture.client.delete(NODES, fixture.name(`${prefix}2`));
        await fixture.createNodes(`${prefix}4`);
        await eventually("three changes", () => log.length === 3);
        assert.deepEqual(log, [`changed ${prefix}1`, `removed ${prefix}2`, `added ${prefix}4`]);
      });
    }

    it("ignores changes to fields outside the projection", async () => {
      await fixture.createNodes("q", "r");
      const { reflector, log } = newReflector();
      reflector.start();
      await eventually("live", () => reflector.live);
      log.length = 0;
      const options = { kind: "strategic" } as const;
      await fixture.client.patch(
        NODES,
        fixture.name("q"),
        { metadata: { annotations: { "other.io/a": "1" } } },
        options,
      );
      await annotate("r", "1");
      await eventually("the relevant change", () => log.length > 0);
      assert.deepEqual(log, ["changed r"]);
    });

    it("removes objects that were deleted while the watch was down and its version expired", async () => {
      await fixture.createNodes("t1", "t2");
      const { reflector, log, statuses } = newReflector();
      reflector.start();
      await eventually("live", () => reflector.live);
      await reflector.stop();
      log.length = 0;
      await fixture.client.delete(NODES, fixture.name("t1"));
      await annotate("t2", "1");
      await fixture.createNodes("t3");
      await fixture.server.expire();
      assert.ok(reflector.items().has(fixture.name("t1")));
      reflector.start();
      await eventually("the second list", () => statuses.filter((kind) => kind === "synced").length === 2);
      assert.deepEqual(log.sort(), ["added t3", "changed t2", "removed t1"]);
      assert.ok(!reflector.items().has(fixture.name("t1")));
    });

    it("keeps its cache across a server restart and receives later changes", async () => {
      await fixture.createNodes("u1", "u2");
      const { reflector, log } = newReflector();
      reflector.start();
      await eventually("live", () => reflector.live);
      const before = new Map(reflector.items());
      log.length = 0;
      await fixture.server.stop();
      await eventually("not live", () => !reflector.live);
      await eventually("a connection error", () =>
        /no response|lost|closed/.test(String(reflector.lastError)),
      );
      assert.deepEqual(new Map(reflector.items()), before);
      assert.equal(log.length, 0, log.join());
      await fixture.server.start();
      await annotate("u1", "1");
      await eventually("live again", () => reflector.live, RECOVERY_TIMEOUT_MS);
      await eventually("the change", () => log.includes("changed u1"), RECOVERY_TIMEOUT_MS);
      assert.equal(reflector.lastError, undefined);
      assert.deepEqual(
        log.filter((line) => line.startsWith("removed")),
        [],
      );
    });

    it("waits for a server that is down at startup", async () => {
      await fixture.createNodes("v");
      await fixture.server.stop();
      const { reflector, log } = newReflector();
      reflector.start();
      await eventually("a failure", () => reflector.lastError !== undefined);
      assert.equal(reflector.synced, false);
      await fixture.server.start();
      await eventually("synced", () => reflector.synced, RECOVERY_TIMEOUT_MS);
      assert.ok(log.includes("added v"));
    });

    const annotate = (suffix: string, value: string) =>
      fixture.client.patch(
        NODES,
        fixture.name(suffix),
        { metadata: { annotations: { "kilo.squat.ai/a": value } } },
        { kind: "strategic" },
      );

    /** Creates a reflector for this group's Nodes, with a log of entries such as `added a`. */
    function newReflector(options: Partial<ReflectorOptions<NodeObject>> = {}) {
      const log: string[] = [];
      const statuses: string[] = [];
      const reflector = createReflector<NodeObject>({
        client: fixture.client,
        resource: NODES,
        labelSelector: fixture.labelSelector,
        project: projectNode("topology.kubernetes.io/region"),
        onChange: (change) => log.push(`${change.kind} ${change.name.slice(fixture.name("").length)}`),
        onStatus: (status) => statuses.push(status.kind),
        ...options,
      });
      reflectors.push(reflector);
      return { reflector, log, statuses };
    }
  });
}
