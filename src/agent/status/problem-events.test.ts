/** Several agents share one API server, and must write exactly one Event per problem. */
import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import type { NodeObject } from "../../mesh/index.ts";
import { EventWriters } from "../testing/event-writers.test-kit.ts";
import { keyOf, nodeOf } from "../testing/fake-cluster.test-kit.ts";
import { mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";
import { leaseCandidates } from "./problem-events.ts";

describe("problems as Events", () => {
  let agents: EventWriters;
  beforeEach(() => {
    mockTimers();
    agents = new EventWriters(5);
  });
  afterEach(async () => {
    await agents.stopAll();
    restoreTimers();
  });

  it("makes no request while the mesh has no problems", async () => {
    await agents.advance(60_000);
    assert.deepEqual(agents.server.requests, []);
  });

  it("makes no request for brief problems, as when a node joins", async () => {
    for (let turn = 0; turn < 10; turn++) {
      agents.addBadPeer("lap");
      await agents.advance(3_000);
      agents.peers.clear();
      await agents.advance(1_000);
    }
    assert.deepEqual(agents.server.requests, []);
  });

  it("writes one Event on the object, and only the first three agents make requests", async () => {
    agents.addBadPeer("lap");
    await agents.advance(15_000);
    assert.equal(agents.server.events.length, 1);
    const [event] = agents.server.events;
    assert.equal(event?.reason, "PeerWithoutKey");
    assert.deepEqual(event?.involvedObject, {
      apiVersion: "kilo.squat.ai/v1alpha1",
      kind: "Peer",
      name: "lap",
      uid: "uid-lap",
    });
    const hosts = new Set(agents.server.requests.map((request) => request.split(":")[0]));
    assert.deepEqual([...hosts].sort(), ["n0", "n1", "n2"]);
    const holder = agents.server.holder ?? "";
    assert.match(agents.metrics.get(holder)?.registry.render() ?? "", /^kilomesh_writes_events 1$/m);
    assert.match(
      agents.metrics.get(holder)?.registry.render() ?? "",
      /kilomesh_api_writes_total\{kind="event"\} 1/,
    );
  });

  it("lets a host write the overlap that only it sees, and the Lease holder leaves that Event alone", async () => {
    const events = () =>
      agents.server.events.map(
        ({ involvedObject, type, count }) => `${involvedObject.name} ${type} ${count}`,
      );
    agents.overlapping.add("n4");
    await agents.advance(10_000);
    agents.addBadPeer("lap");
    await agents.advance(90_000);
    assert.deepEqual(events(), ["n4 Warning 1", "lap Warning 1"]);
    agents.overlapping.clear();
    await agents.advance(65_000);
    assert.match(events().join(), /^n4 Normal \d,lap Warning 1$/);
  });

  it("fails over when the Lease holder is killed, without duplicating or recounting Events", async () => {
    agents.addBadPeer("lap");
    await agents.advance(15_000);
    const killed = agents.server.holder ?? "";
    agents.kill(killed);
    agents.addBadPeer("phone");
    await agents.advance(30_000);
    assert.notEqual(agents.server.holder, killed);
    assert.deepEqual(
      agents.server.events.map(({ involvedObject, count }) => [involvedObject.name, count]),
      [
        ["lap", 1],
        ["phone", 1],
      ],
    );
  });

  it("does not duplicate or recount Events during a rolling restart", async () => {
    agents.addBadPeer("lap");
    await agents.advance(15_000);
    for (const name of [...agents.nodes.keys()]) {
      await agents.stop(name);
      agents.start(name);
      await agents.advance(10_000);
    }
    await agents.advance(120_000);
    assert.deepEqual(
      agents.server.events.map(({ count, type }) => [count, type]),
      [[1, "Warning"]],
    );
  });

  it("marks the Event resolved and releases the Lease when the last problem is gone", async () => {
    agents.addBadPeer("lap");
    await agents.advance(15_000);
    agents.peers.clear();
    await agents.advance(120_000);
    assert.deepEqual(
      agents.server.events.map(({ type, message }) => [type, message]),
      [["Normal", "no longer: no key"]],
    );
    assert.equal(agents.server.holder, undefined);
    const before = agents.server.requests.length;
    await agents.advance(60_000);
    assert.equal(agents.server.requests.length, before);
  });

  it("releases the Lease without changing Events when the holder stops being a candidate", async () => {
    agents.addBadPeer("lap");
    await agents.advance(15_000);
    const holder = agents.server.holder ?? "";
    agents.members.delete(holder);
    await agents.advance(90_000);
    assert.notEqual(agents.server.holder, holder);
    assert.deepEqual(
      agents.server.events.map(({ count, type }) => [count, type]),
      [[1, "Warning"]],
    );
  });

  it("with Kilo's role, warns once per candidate about the missing permissions and retries rarely", async () => {
    for (const name of agents.nodes.keys()) agents.server.forbidden.add(name);
    agents.addBadPeer("lap");
    await agents.advance(25 * 60_000);
    const warnings = agents.lines.filter(({ level }) => level === "warn");
    assert.equal(warnings.length, 3);
    for (const { msg, grant } of warnings) {
      assert.equal(msg, "not permitted to write Events; the mesh is not affected");
      assert.match(String(grant), /leases.*get, create, patch.*events.*list, create, patch/);
    }
    agents.server.forbidden.clear();
    await agents.advance(11 * 60_000);
    assert.equal(agents.server.events.length, 1);
  });
});

describe("leaseCandidates", () => {
  beforeEach(mockTimers);
  afterEach(restoreTimers);

  const candidates = (nodes: readonly NodeObject[], members: readonly string[]) =>
    leaseCandidates(nodes, members, "a");
  const kilomeshNode = (name: string) =>
    nodeOf({ name, location: "A", key: keyOf(1), endpoint: "192.0.2.1:1" });
  const kiloNode = (name: string) => {
    const { "kilomesh.io/agent": _, ...annotations } = kilomeshNode(name).metadata.annotations ?? {};
    return { ...kilomeshNode(name), metadata: { name, annotations } };
  };

  it("picks the first three by name, in any input order", () => {
    const nodes = ["e", "b", "d", "a", "c"].map(kilomeshNode);
    assert.deepEqual(candidates(nodes, ["e", "b", "d", "a", "c"]), ["a", "b", "c"]);
    assert.deepEqual(candidates(nodes.toReversed(), ["a", "b", "c", "d", "e"]), ["a", "b", "c"]);
  });

  it("skips nodes that run Kilo", () => {
    assert.deepEqual(
      candidates([kiloNode("a"), kilomeshNode("b"), kiloNode("c"), kilomeshNode("d")], ["a", "b", "c", "d"]),
      ["b", "d"],
    );
  });

  it("falls back to excluded nodes whose agent is alive", () => {
    const dead = kilomeshNode("b");
    const { annotations } = dead.metadata;
    const old = { ...annotations, "kilo.squat.ai/last-seen": "1000", "kilomesh.io/agent": "1.0.0 1000" };
    const nodes = [
      kilomeshNode("a"),
      { ...dead, metadata: { ...dead.metadata, annotations: old } },
      kilomeshNode("c"),
    ];
    assert.deepEqual(candidates(nodes, []), ["a", "c"]);
    assert.deepEqual(candidates(nodes, ["c"]), ["c", "a"]);
  });
});
