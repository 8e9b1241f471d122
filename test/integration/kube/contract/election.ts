/** Leader election through a Lease, and recording of Events. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import {
  createElector,
  createEventRecorder,
  type Elector,
  EVENTS,
  type EventObject,
  type EventRecorder,
  LEASES,
  type LeaseObject,
  NODES,
  PEERS,
} from "../../../../src/kube/index.ts";
import { eventually, type Fixture, openFixture, peerSpec } from "./fixture.ts";
import type { ServerUnderTest } from "./suite.ts";

const NAMESPACE = "default";

/** Time to take over a released Lease. Candidates poll every 2 s; an unreleased Lease lasts 15 s. */
const HANDOVER_TIMEOUT_MS = 10_000;

/** The recorder delays each Event by 5 s; the rest is slack for a busy machine. */
const EVENT_TIMEOUT_MS = 30_000;

export function electionContract(name: string, open: () => Promise<ServerUnderTest>): void {
  describe(`${name}: leader election`, () => {
    let fixture: Fixture;
    const candidates: Elector[] = [];
    before(async () => {
      fixture = await openFixture(open);
    });
    after(async () => {
      await Promise.all(candidates.map((candidate) => candidate.stop()));
      await fixture.client.delete(LEASES, fixture.name("lease"), { namespace: NAMESPACE }).catch(() => {});
      await fixture.close();
    });

    const candidate = (identity: string, failures: unknown[] = []) => {
      const elector = createElector({
        client: fixture.client,
        namespace: NAMESPACE,
        name: fixture.name("lease"),
        identity,
        onFailure: (error) => failures.push(error),
      });
      candidates.push(elector);
      elector.start();
      return elector;
    };
    const lease = (): Promise<LeaseObject> =>
      fixture.client.get(LEASES, fixture.name("lease"), { namespace: NAMESPACE });

    it("elects one of three candidates, and hands over before the Lease expires when it stops", async () => {
      const failures: unknown[] = [];
      const all = ["a", "b", "c"].map((identity) => candidate(identity, failures));
      await eventually("a leader", () => all.some(({ leading }) => leading));
      await new Promise((resolve) => setTimeout(resolve, 2_500));
      const leaders = all.filter(({ leading }) => leading);
      assert.equal(leaders.length, 1);
      const first = await lease();
      assert.ok(["a", "b", "c"].includes(first.spec?.holderIdentity ?? ""));
      await leaders[0]?.stop();
      await eventually("another leader", () => all.some(({ leading }) => leading), HANDOVER_TIMEOUT_MS);
      const second = await lease();
      assert.notEqual(second.spec?.holderIdentity, first.spec?.holderIdentity);
      assert.equal(second.spec?.leaseTransitions, (first.spec?.leaseTransitions ?? 0) + 1);
      assert.deepEqual(failures, []);
    });

    it("releases the Lease on stop", async () => {
      await Promise.all(candidates.map((each) => each.stop()));
      assert.equal((await lease()).spec?.holderIdentity ?? "", "");
    });
  });

  describe(`${name}: Event recording`, () => {
    let fixture: Fixture;
    const recorders: EventRecorder[] = [];
    before(async () => {
      fixture = await openFixture(open);
    });
    after(async () => {
      await Promise.all(recorders.map((recorder) => recorder.stop()));
      for (const { metadata } of await events())
        await fixture.client.delete(EVENTS, metadata.name, { namespace: NAMESPACE });
      await fixture.close();
    });

    const startRecorder = (host: string, failures: unknown[]) => {
      const recorder = createEventRecorder({
        client: fixture.client,
        component: fixture.name("component"),
        host,
        onFailure: (error) => failures.push(error),
      });
      recorders.push(recorder);
      recorder.start();
      return recorder;
    };
    const events = async (): Promise<readonly EventObject[]> =>
      (
        await fixture.client.list(EVENTS, {
          namespace: NAMESPACE,
          fieldSelector: `reportingComponent=${fixture.name("component")}`,
        })
      ).items;

    it("Events are selectable by involved object, and a second recorder reuses them", async () => {
      const failures: unknown[] = [];
      const [node] = await fixture.createNodes("n");
      const peer = await fixture.create(PEERS, { metadata: fixture.metadata("p"), spec: peerSpec() });
      const warnings = [
        { kind: "Node", apiVersion: "v1", object: node },
        { kind: "Peer", apiVersion: "kilo.squat.ai/v1alpha1", object: peer },
      ].map(({ kind, apiVersion, object }) => ({
        object: { apiVersion, kind, name: object?.metadata.name ?? "", uid: object?.metadata.uid },
        reason: "DuplicatePrefix",
        message: "is wrong: 🦊",
      }));
      const first = startRecorder("a", failures);
      first.setWarnings(warnings);
      let found: readonly EventObject[] = [];
      const poller = setInterval(() => void events().then((now) => (found = now)), 200);
      await eventually("both Events", () => found.length === 2, EVENT_TIMEOUT_MS).finally(() =>
        clearInterval(poller),
      );
      await first.stop();
      const second = startRecorder("b", failures);
      second.setWarnings(warnings.map((event) => ({ ...event })));
      await new Promise((resolve) => setTimeout(resolve, 7_000));
      const after = await events();
      assert.deepEqual(
        after.map(({ count, source }) => [count, source?.host]),
        [
          [1, "a"],
          [1, "a"],
        ],
      );
      const byObject = await fixture.client.list(EVENTS, {
        namespace: NAMESPACE,
        fieldSelector: `involvedObject.kind=Node,involvedObject.name=${fixture.name("n")},involvedObject.uid=${node?.metadata.uid}`,
      });
      assert.deepEqual(
        byObject.items.map(({ reason, type, message }) => [reason, type, message]),
        [["DuplicatePrefix", "Warning", "is wrong: 🦊"]],
      );
      assert.deepEqual(failures, []);
      assert.equal((await fixture.client.get(NODES, fixture.name("n"))).metadata.uid, node?.metadata.uid);
    });
  });
}
