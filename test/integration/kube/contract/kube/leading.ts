/** One candidate leads by a Lease, and what it writes as Events can be read by everybody. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createElector,
  createEventKeeper,
  type Elector,
  EVENTS,
  type EventKeeper,
  type EventObject,
  LEASES,
  type LeaseObject,
  NODES,
  PEERS,
} from "../../../../../src/kube/index.ts";
import type { ServerUnderTest } from "../kube.ts";
import { eventually, openWorkplace, peerSpec, type Workplace } from "./workplace.ts";

const NAMESPACE = "default";

/** A Lease that was given back is taken within this: candidates look every 2 s, and one that nobody gave back runs out after 15 s. */
const HANDED_OVER_MS = 10_000;

/** A problem is written after 5 s. */
const WRITTEN_MS = 30_000;

export function leadingContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: electing one by a Lease`, () => {
    let place: Workplace;
    const candidates: Elector[] = [];
    before(async () => {
      place = await openWorkplace(open);
    });
    after(async () => {
      await Promise.all(candidates.map((candidate) => candidate.stop()));
      await place.client.delete(LEASES, place.name("lease"), { namespace: NAMESPACE }).catch(() => {});
      await place.close();
    });

    const candidate = (identity: string, failures: unknown[] = []) => {
      const elector = createElector({
        client: place.client,
        namespace: NAMESPACE,
        name: place.name("lease"),
        identity,
        onFailure: (error) => failures.push(error),
      });
      candidates.push(elector);
      elector.start();
      return elector;
    };
    const lease = (): Promise<LeaseObject> =>
      place.client.get(LEASES, place.name("lease"), { namespace: NAMESPACE });

    it("of three that start together one leads; when it stops, another does long before the Lease runs out", async () => {
      const failures: unknown[] = [];
      const all = ["a", "b", "c"].map((identity) => candidate(identity, failures));
      await eventually("a leader", () => all.some(({ leading }) => leading));
      await new Promise((resolve) => setTimeout(resolve, 2_500));
      const leaders = all.filter(({ leading }) => leading);
      assert.equal(leaders.length, 1);
      const first = await lease();
      assert.ok(["a", "b", "c"].includes(first.spec?.holderIdentity ?? ""));
      await leaders[0]?.stop();
      await eventually("another leader", () => all.some(({ leading }) => leading), HANDED_OVER_MS);
      const second = await lease();
      assert.notEqual(second.spec?.holderIdentity, first.spec?.holderIdentity);
      assert.equal(second.spec?.leaseTransitions, (first.spec?.leaseTransitions ?? 0) + 1);
      assert.deepEqual(failures, []);
    });

    it("who stops gives the Lease back: nobody holds it", async () => {
      await Promise.all(candidates.map((each) => each.stop()));
      assert.equal((await lease()).spec?.holderIdentity ?? "", "");
    });
  });

  describe(`${name}: keeping Events`, () => {
    let place: Workplace;
    const keepers: EventKeeper[] = [];
    before(async () => {
      place = await openWorkplace(open);
    });
    after(async () => {
      await Promise.all(keepers.map((keeper) => keeper.stop()));
      for (const { metadata } of await events())
        await place.client.delete(EVENTS, metadata.name, { namespace: NAMESPACE });
      await place.close();
    });

    const keep = (host: string, failures: unknown[]) => {
      const keeper = createEventKeeper({
        client: place.client,
        component: place.name("component"),
        host,
        onFailure: (error) => failures.push(error),
      });
      keepers.push(keeper);
      keeper.start();
      return keeper;
    };
    const events = async (): Promise<readonly EventObject[]> =>
      (
        await place.client.list(EVENTS, {
          namespace: NAMESPACE,
          fieldSelector: `reportingComponent=${place.name("component")}`,
        })
      ).items;

    it("Events on a Node and a Peer are found by what they are about; another keeper goes on with the same ones", async () => {
      const failures: unknown[] = [];
      const [node] = await place.createNodes("n");
      const peer = await place.create(PEERS, { metadata: place.metadata("p"), spec: peerSpec() });
      const wanted = [
        { kind: "Node", apiVersion: "v1", object: node },
        { kind: "Peer", apiVersion: "kilo.squat.ai/v1alpha1", object: peer },
      ].map(({ kind, apiVersion, object }) => ({
        object: { apiVersion, kind, name: object?.metadata.name ?? "", uid: object?.metadata.uid },
        reason: "DuplicatePrefix",
        message: "is wrong: 🦊",
      }));
      const first = keep("a", failures);
      first.want(wanted);
      let found: readonly EventObject[] = [];
      const look = setInterval(() => void events().then((now) => (found = now)), 200);
      await eventually("both Events", () => found.length === 2, WRITTEN_MS).finally(() =>
        clearInterval(look),
      );
      await first.stop();
      const second = keep("b", failures);
      second.want(wanted.map((event) => ({ ...event })));
      await new Promise((resolve) => setTimeout(resolve, 7_000));
      const after = await events();
      assert.deepEqual(
        after.map(({ count, source }) => [count, source?.host]),
        [
          [1, "a"],
          [1, "a"],
        ],
      );
      const byObject = await place.client.list(EVENTS, {
        namespace: NAMESPACE,
        fieldSelector: `involvedObject.kind=Node,involvedObject.name=${place.name("n")},involvedObject.uid=${node?.metadata.uid}`,
      });
      assert.deepEqual(
        byObject.items.map(({ reason, type, message }) => [reason, type, message]),
        [["DuplicatePrefix", "Warning", "is wrong: 🦊"]],
      );
      assert.deepEqual(failures, []);
      assert.equal((await place.client.get(NODES, place.name("n"))).metadata.uid, node?.metadata.uid);
    });
  });
}
