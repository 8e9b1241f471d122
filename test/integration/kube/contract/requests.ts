/** Get, list, create, patch and delete, including their error responses. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  EVENTS,
  isConflict,
  isExpired,
  isNotFound,
  LEASES,
  NODES,
  PEERS,
  type RawObject,
  SECRETS,
  StatusError,
} from "../../../../src/kube/index.ts";
import { type Fixture, openFixture, peerSpec } from "./fixture.ts";
import type { ServerUnderTest } from "./suite.ts";

export function requestContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: requests`, () => {
    let fixture: Fixture;
    before(async () => {
      fixture = await openFixture(open);
    });
    after(() => fixture.close());

    it("get and list return a created object with its uid and resource version", async () => {
      const { client, labelSelector } = fixture;
      const created = await fixture.create(PEERS, { metadata: fixture.metadata("p"), spec: peerSpec() });
      assert.ok(
        created.metadata.uid && created.metadata.resourceVersion && created.metadata.creationTimestamp,
      );
      const read = await client.get(PEERS, fixture.name("p"));
      assert.deepEqual(read.spec, peerSpec());
      assert.equal(read.metadata.resourceVersion, created.metadata.resourceVersion);
      const list = await client.list(PEERS, { labelSelector });
      assert.deepEqual(
        list.items.map((item) => item.metadata.uid),
        [created.metadata.uid],
      );
    });

    it("Leases, Events and Secrets are namespaced", async () => {
      const namespace = "default";
      const metadata = { ...fixture.metadata("n"), namespace };
      await fixture.create(LEASES, { metadata, spec: { holderIdentity: "me", leaseDurationSeconds: 15 } });
      await fixture.create(SECRETS, { metadata, data: { key: "dmFsdWU=" } });
      await fixture.create(EVENTS, {
        metadata,
        involvedObject: { kind: "Node", name: "x" },
        type: "Warning",
        reason: "BadKey",
        message: "the key is bad",
      });
      const lease = await client().get(LEASES, metadata.name, { namespace });
      assert.equal(lease.spec?.holderIdentity, "me");
      const secret = await client().get(SECRETS, metadata.name, { namespace });
      assert.deepEqual(secret.data, { key: "dmFsdWU=" });
      const events = await client().list(EVENTS, { labelSelector: fixture.labelSelector });
      assert.deepEqual(
        events.items.map((event) => event.reason),
        ["BadKey"],
      );
      await assert.rejects(client().get(LEASES, metadata.name, { namespace: "kube-system" }), isNotFound);
    });

    it("a paginated list has one resource version and returns each object once", async () => {
      const { labelSelector } = fixture;
      await fixture.createNodes("p1", "p2", "p3", "p4", "p5");
      const names: string[] = [];
      const versions = new Set<string>();
      let token: string | undefined;
      let pages = 0;
      do {
        const page = await client().listPage(NODES, { labelSelector, limit: 2, continue: token });
        names.push(...page.items.map((item) => item.metadata.name));
        versions.add(page.resourceVersion);
        token = page.continue;
        pages += 1;
      } while (token !== undefined && pages < 100);
      assert.deepEqual(names, ["p1", "p2", "p3", "p4", "p5"].map(fixture.name));
      assert.equal(versions.size, 1);
      assert.ok(pages >= 3, `${pages} pages`);
    });

    it("rejects an expired continue token with 410", async () => {
      const { labelSelector } = fixture;
      await fixture.createNodes("e1", "e2");
      const page = await client().listPage(NODES, { labelSelector, limit: 1 });
      assert.ok(page.continue);
      await client().patch(NODES, fixture.name("e1"), annotate({ a: "1" }), { kind: "merge" });
      await fixture.server.expire();
      await assert.rejects(
        client().listPage(NODES, { labelSelector, limit: 1, continue: page.continue }),
        isExpired,
      );
    });

    it("applies merge, strategic merge and JSON patches", async () => {
      await fixture.createNodes("x");
      const node = fixture.name("x");
      const patch = (body: unknown, kind: "merge" | "strategic" | "json") =>
        client().patch(NODES, node, body, { kind });
      await patch(annotate({ a: "1", b: "2" }), "merge");
      await patch(annotate({ b: null, c: "3" }), "strategic");
      assert.deepEqual(kiloAnnotations(await client().get(NODES, node)), { a: "1", c: "3" });
      await patch([{ op: "remove", path: "/metadata/annotations/kilo.squat.ai~1a" }], "json");
      assert.deepEqual(kiloAnnotations(await client().get(NODES, node)), { c: "3" });
    });

    it("server-side apply creates an object and removes fields that are later omitted", async () => {
      const metadata = fixture.metadata("apply");
      const apply = (extra: object) =>
        client().patch(
          PEERS,
          metadata.name,
          { apiVersion: "kilo.squat.ai/v1alpha1", kind: "Peer", metadata, spec: { ...peerSpec(), ...extra } },
          { kind: "apply", fieldManager: "contract", force: true },
        );
      await apply({ persistentKeepalive: 10 });
      await apply({});
      assert.deepEqual((await client().get(PEERS, metadata.name)).spec, peerSpec());
      await client().delete(PEERS, metadata.name);
    });

    it("writes status only through the status subresource", async () => {
      await fixture.createNodes("s");
      const addresses = [{ type: "InternalIP", address: "10.0.0.1" }];
      const options = { kind: "merge" } as const;
      await client().patchStatus(NODES, fixture.name("s"), { status: { addresses } }, options);
      await client().patch(
        NODES,
        fixture.name("s"),
        { status: { addresses: [] }, ...annotate({ a: "1" }) },
        options,
      );
      const node = await client().get(NODES, fixture.name("s"));
      assert.deepEqual((node.status as { addresses?: unknown }).addresses, addresses);
      assert.deepEqual(kiloAnnotations(node), { a: "1" });
    });

    it("returns 404 for a missing object, and 409 for a duplicate name or a stale version", async () => {
      await fixture.createNodes("o");
      const name = fixture.name("o");
      await assert.rejects(client().get(NODES, fixture.name("none")), isNotFound);
      await assert.rejects(client().delete(NODES, fixture.name("none")), isNotFound);
      await assert.rejects(client().patch(NODES, fixture.name("none"), {}, { kind: "merge" }), isNotFound);
      await assert.rejects(
        client().create(NODES, { metadata: fixture.metadata("o") }),
        (error) => isConflict(error) && (error as StatusError).code === "AlreadyExists",
      );
      const old = (await client().get(NODES, name)).metadata.resourceVersion;
      await client().patch(NODES, name, annotate({ a: "1" }), { kind: "merge" });
      const stale = { metadata: { resourceVersion: old, annotations: { "kilo.squat.ai/a": "2" } } };
      await assert.rejects(
        client().patch(NODES, name, stale, { kind: "merge" }),
        (error) => isConflict(error) && (error as StatusError).code === "Conflict",
      );
      assert.deepEqual(kiloAnnotations(await client().get(NODES, name)), { a: "1" });
    });

    it("deletes only if the uid precondition matches", async () => {
      const [node] = await fixture.createNodes("d");
      const uid = node?.metadata.uid;
      await assert.rejects(client().delete(NODES, fixture.name("d"), { uid: "other" }), isConflict);
      await client().delete(NODES, fixture.name("d"), { uid });
      await assert.rejects(client().get(NODES, fixture.name("d")), isNotFound);
    });

    it("rejects schema violations, failing JSON patches and strategic patches of custom resources", async () => {
      const peer = { metadata: fixture.metadata("bad"), spec: { publicKey: "x" } };
      await assertRejected(client().create(PEERS, peer), 422, /allowedIPs/);
      await fixture.create(PEERS, { metadata: fixture.metadata("good"), spec: peerSpec() });
      const good = fixture.name("good");
      await assertRejected(
        client().patch(PEERS, good, { spec: { allowedIPs: "x" } }, { kind: "merge" }),
        422,
        /allowedIPs/,
      );
      await assertRejected(client().patch(PEERS, good, { spec: {} }, { kind: "strategic" }), 415, /./);
      const test = [{ op: "test", path: "/spec/publicKey", value: "other" }];
      await assertRejected(client().patch(PEERS, good, test, { kind: "json" }), 422, /./);
      assert.deepEqual((await client().get(PEERS, good)).spec, peerSpec());
    });

    const client = () => fixture.client;
  });
}

function annotate(values: Readonly<Record<string, string | null>>): object {
  const entries = Object.entries(values).map(([name, value]) => [`kilo.squat.ai/${name}`, value]);
  return { metadata: { annotations: Object.fromEntries(entries) } };
}

/** Returns the `kilo.squat.ai/` annotations, without their prefix. */
function kiloAnnotations(node: RawObject): Record<string, string> {
  const entries = Object.entries(node.metadata.annotations ?? {});
  return Object.fromEntries(
    entries
      .filter(([name]) => name.startsWith("kilo.squat.ai/"))
      .map(([name, value]) => [name.slice("kilo.squat.ai/".length), value]),
  );
}

async function assertRejected(call: Promise<unknown>, status: number, message: RegExp): Promise<void> {
  await assert.rejects(call, (error) => {
    assert.ok(error instanceof StatusError, String(error));
    assert.equal(error.status, status, error.message);
    assert.match(error.message, message);
    return true;
  });
}
