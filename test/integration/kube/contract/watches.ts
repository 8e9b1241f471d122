/** Watches: event order, bookmarks, timeouts and expired resource versions. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  isExpired,
  isNotFound,
  LEASES,
  NODES,
  type RawObject,
  SECRETS,
  type SecretObject,
  type WatchEvent,
  type WatchOptions,
} from "../../../../src/kube/index.ts";
import { eventually, type Fixture, openFixture } from "./fixture.ts";
import type { ServerUnderTest } from "./suite.ts";

/** A real server sends its last bookmark two seconds before the end of a watch. */
const SHORT_WATCH_SECONDS = 5;

export function watchContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: watches`, () => {
    let fixture: Fixture;
    before(async () => {
      fixture = await openFixture(open);
    });
    after(() => fixture.close());

    it("delivers changes after the list in order, and a deletion with the object's last state", async () => {
      const { resourceVersion } = await list();
      await fixture.createNodes("a");
      const patched = await annotate("a", "1");
      await fixture.client.delete(NODES, fixture.name("a"));
      const watch = startWatch({ resourceVersion });
      await eventually("three events", () => watch.changes().length === 3);
      assert.deepEqual(
        watch.changes().map((event) => event.type),
        ["ADDED", "MODIFIED", "DELETED"],
      );
      const [added, modified, deleted] = watch.changes().map((event) => event.object.metadata);
      assert.equal(modified?.resourceVersion, patched.metadata.resourceVersion);
      assert.equal(deleted?.annotations?.["kilo.squat.ai/a"], "1");
      assert.equal(new Set([added, modified, deleted].map((metadata) => metadata?.uid)).size, 1);
      assert.equal(new Set([added, modified, deleted].map((metadata) => metadata?.resourceVersion)).size, 3);
      await watch.stop();
    });

    it("resumes from an event without losing or repeating any", async () => {
      await fixture.createNodes("b");
      const { resourceVersion } = await list();
      await annotate("b", "1");
      const first = startWatch({ resourceVersion });
      await eventually("the first event", () => first.changes().length === 1);
      await first.stop();
      await annotate("b", "2");
      const second = startWatch({ resourceVersion: first.changes()[0]?.object.metadata.resourceVersion });
      await annotate("b", "3");
      await eventually("two events", () => second.changes().length === 2);
      assert.deepEqual(
        second.changes().map((event) => event.object.metadata.annotations?.["kilo.squat.ai/a"]),
        ["2", "3"],
      );
      await second.stop();
    });

    it("sends a bookmark before the watch times out, and resumes from it", async () => {
      const { resourceVersion } = await list();
      const bookmark = await lastBookmark(resourceVersion);
      assert.ok(bookmark?.object.metadata.resourceVersion, "no bookmark arrived");
      const next = startWatch({ resourceVersion: bookmark.object.metadata.resourceVersion });
      await fixture.createNodes("c");
      await eventually("the event after the bookmark", () => next.changes().length === 1);
      await next.stop();
    });

    it("sends no bookmark that repeats the version the watch started from", async () => {
      const { resourceVersion } = await list();
      const watch = startWatch({ resourceVersion, timeoutSeconds: SHORT_WATCH_SECONDS });
      await watch.done;
      const versions = watch.events.map((event) => event.object.metadata.resourceVersion);
      assert.ok(!versions.includes(resourceVersion), versions.join());
    });

    it("delivers a namespaced object to watches of its namespace and of all namespaces", async () => {
      const { labelSelector, client } = fixture;
      const { resourceVersion } = await client.list(LEASES, { labelSelector });
      await fixture.create(LEASES, { metadata: { ...fixture.metadata("l"), namespace: "default" } });
      const seen: string[] = [];
      const abort = new AbortController();
      for (const namespace of ["default", undefined, "kube-system"]) {
        const options = {
          labelSelector,
          namespace,
          resourceVersion,
          timeoutSeconds: 60,
          signal: abort.signal,
        };
        client
          .watch(LEASES, { ...options, onEvent: ({ type }) => seen.push(`${namespace} ${type}`) })
          .catch(() => {});
      }
      await eventually(
        "an event on two of the three watches",
        () => seen.filter((each) => each.endsWith("ADDED")).length === 2,
      );
      abort.abort();
      assert.deepEqual(seen.filter((each) => each.endsWith("ADDED")).sort(), [
        "default ADDED",
        "undefined ADDED",
      ]);
    });

    it("reports an expired version as 410, by HTTP status or by event", async () => {
      const { resourceVersion } = await list();
      await fixture.createNodes("d");
      await annotate("d", "1");
      await fixture.server.expire();
      await assert.rejects(startWatch({ resourceVersion }).done, isExpired);
    });

    it("reports an unknown resource as 404", async () => {
      const unknownResource = {
        group: "kilomesh.io",
        version: "v1",
        plural: "ghosts",
        kind: "Ghost",
        namespaced: false,
      };
      const options = { resourceVersion: "1", timeoutSeconds: 60, onEvent: () => {} };
      await assert.rejects(fixture.client.watch(unknownResource, options), isNotFound);
    });

    it("delivers a 1 MB object with multi-byte characters intact", async () => {
      const { client, labelSelector } = fixture;
      const metadata = {
        ...fixture.metadata("e"),
        namespace: "default",
        annotations: { "kilomesh.io/a": "ä€😀".repeat(10_000) },
      };
      const data = { key: Buffer.alloc(700_000, 7).toString("base64") };
      const { resourceVersion } = await client.list(SECRETS, { labelSelector, namespace: "default" });
      await fixture.create(SECRETS, { metadata, data });
      const abort = new AbortController();
      const seen: SecretObject[] = [];
      const onEvent = (event: WatchEvent<SecretObject>) => seen.push(event.object);
      const options = {
        labelSelector,
        namespace: "default",
        resourceVersion,
        timeoutSeconds: 60,
        signal: abort.signal,
      };
      client.watch(SECRETS, { ...options, onEvent }).catch(() => {});
      await eventually("the large object", () => seen.some((secret) => secret.data !== undefined));
      abort.abort();
      const secret = seen.find((each) => each.data !== undefined);
      assert.deepEqual(secret?.data, data);
      assert.deepEqual(secret?.metadata.annotations, metadata.annotations);
    });

    const list = () => fixture.client.list(NODES, { labelSelector: fixture.labelSelector });
    const annotate = (suffix: string, value: string) =>
      fixture.client.patch(
        NODES,
        fixture.name(suffix),
        { metadata: { annotations: { "kilo.squat.ai/a": value } } },
        { kind: "strategic" },
      );

    /**
     * Runs a watch until the server ends it and returns the last bookmark, which must cover a change outside
     * the selector. Retries because a busy server may skip the bookmark.
     */
    async function lastBookmark(resourceVersion: string) {
      for (let tries = 0; tries < 3; tries += 1) {
        const watch = startWatch({ resourceVersion, timeoutSeconds: SHORT_WATCH_SECONDS });
        const other = await fixture.create(NODES, { metadata: { name: fixture.name(`other-${tries}`) } });
        await watch.done;
        assert.equal(watch.changes().length, 0);
        const bookmark = watch.events.at(-1);
        if (bookmark === undefined) continue;
        assert.ok(Number(bookmark.object.metadata.resourceVersion) >= Number(other.metadata.resourceVersion));
        return bookmark;
      }
      return undefined;
    }

    /** Watches this group's Nodes and records the events. */
    function startWatch(options: Partial<WatchOptions<RawObject>>) {
      const events: WatchEvent<RawObject>[] = [];
      const abort = new AbortController();
      const done = fixture.client.watch(NODES, {
        labelSelector: fixture.labelSelector,
        timeoutSeconds: 60,
        signal: abort.signal,
        onEvent: (event) => events.push(event),
        ...options,
      });
      done.catch(() => {});
      return {
        events,
        done,
        changes: () => events.filter((event) => event.type !== "BOOKMARK"),
        async stop() {
          abort.abort();
          await done.catch(() => {});
        },
      };
    }
  });
}
