import assert from "node:assert/strict";
import { afterEach, beforeEach, describe, it } from "node:test";
import { StatusError } from "../../kube/index.ts";
import { peerProblem } from "../../mesh/index.ts";
import { groupProblems } from "../../status/index.ts";
import { EventWriters } from "../testing/event-writers.test-kit.ts";
import { mockTimers, restoreTimers } from "../testing/harness.test-kit.ts";
import { statusUpdates } from "./peer-condition.ts";

describe("the Accepted condition of a Peer", () => {
  let agents: EventWriters;
  beforeEach(() => {
    mockTimers();
    agents = new EventWriters(5);
  });
  afterEach(async () => {
    await agents.stopAll();
    restoreTimers();
  });

  const conditionOf = (name: string) => {
    const { conditions = [] } = (agents.server.peers.get(name)?.status ?? {}) as {
      conditions?: Record<string, string>[];
    };
    return conditions[0];
  };
  const statusWrites = () => agents.server.requests.filter((request) => request.includes("status")).length;

  it("is written once for a valid Peer, after which the agents make no requests", async () => {
    agents.addPeer("lap");
    await agents.advance(60_000);
    const { type, status, reason } = conditionOf("lap") ?? {};
    assert.deepEqual([type, status, reason], ["Accepted", "True", "Accepted"]);
    assert.equal(statusWrites(), 1);
    assert.equal(agents.server.holder, undefined);
    const before = agents.server.requests.length;
    await agents.advance(120_000);
    assert.equal(agents.server.requests.length, before);
  });

  it("is not rewritten for a valid Peer because another version worded it differently", () => {
    const updates = (reason: string) => {
      const condition = { status: "True", reason, message: "other wording", lastTransitionTime: "" };
      return statusUpdates([], new Map([["lap", { metadata: { name: "lap" }, condition }]]), []).length;
    };
    assert.deepEqual([updates("Accepted"), updates("NameUnresolved")], [0, 1]);
  });

  it("gives the reason and transition time, and is not rewritten by the next Lease holder", async () => {
    agents.addPeer("lap");
    await agents.advance(60_000);
    const good = conditionOf("lap");
    agents.good.delete("lap");
    await agents.advance(30_000);
    const bad = conditionOf("lap");
    assert.deepEqual([bad?.status, bad?.reason, bad?.message], ["False", "PeerWithoutKey", "no key"]);
    assert.notEqual(bad?.lastTransitionTime, good?.lastTransitionTime);
    await agents.stop(agents.server.holder ?? "");
    await agents.advance(60_000);
    assert.equal(statusWrites(), 2);
  });

  it("is written at most once a minute for a flapping Peer", async () => {
    agents.addPeer("lap");
    for (let turn = 0; turn < 100; turn++) {
      if (turn % 2 === 0) agents.good.delete("lap");
      else agents.good.add("lap");
      await agents.advance(1_000);
    }
    assert.ok(statusWrites() <= 3, `${statusWrites()} writes`);
  });

  describe("that one host cannot route", () => {
    const block = (host: string, reason: "route-refused" | "peer-over-underlay" = "route-refused") =>
      agents.hostProblems.set(host, peerProblem("lap", reason, "no route"));
    const summary = () => `${conditionOf("lap")?.status}: ${conditionOf("lap")?.message}`;
    const events = () =>
      agents.server.events.map(({ type, reason, message }) => `${type} ${reason} ${message}`);
    const APPLIED = "True: the Peer's spec is fully applied";

    // n0 competes for the Lease, and n4 does not.
    for (const [host, reason, eventReason] of [
      ["n0", "route-refused", "RouteRefused"],
      ["n4", "route-refused", "RouteRefused"],
      ["n4", "peer-over-underlay", "PeerOverUnderlay"],
    ] as const) {
      it(`is false, with an Event, for as long as ${host} has ${reason}`, async () => {
        agents.addPeer("lap");
        await agents.advance(10_000);
        block(host, reason);
        await agents.advance(120_000);
        assert.equal(summary(), `False: on Node ${host}: no route`);
        assert.deepEqual(events(), [`Warning ${eventReason} on Node ${host}: no route`]);
        assert.equal(statusWrites(), 2);
        agents.hostProblems.clear();
        await agents.advance(70_000);
        assert.equal(summary(), APPLIED);
        assert.deepEqual(events(), [`Normal ${eventReason} no longer: on Node ${host}: no route`]);
      });
    }

    it("has an Event from every host for five Peers only, if every host refuses them all", async () => {
      const names = Array.from({ length: 8 }, (_, at) => `peer${at}`);
      for (const name of names) agents.addPeer(name);
      const problems = names.map((name) => peerProblem(name, "route-refused", "no IPv6"));
      for (const host of ["n0", "n1", "n2", "n3", "n4"]) agents.hostProblems.set(host, problems);
      await agents.advance(120_000);
      assert.ok(names.every((name) => conditionOf(name)?.status === "False"));
      assert.equal(events().filter((line) => line.startsWith("Warning")).length, 5 * 5 + 3);
    });

    it("names the next such host when the first one recovers", async () => {
      agents.addPeer("lap");
      block("n3");
      block("n4");
      await agents.advance(90_000);
      assert.equal(events().length, 2);
      const first = /n\d/.exec(summary())?.[0] ?? assert.fail(summary());
      agents.hostProblems.delete(first);
      await agents.advance(30_000);
      assert.equal(summary(), `False: on Node ${[...agents.hostProblems.keys()]}: no route`);
    });

    it("is cleared by a restarted agent, and by the Lease holder if the host has left the mesh", async () => {
      agents.addPeer("lap");
      block("n4");
      await agents.advance(20_000);
      await agents.stop("n4");
      agents.hostProblems.clear();
      agents.start("n4");
      await agents.advance(20_000);
      assert.equal(summary(), APPLIED);
      block("n3");
      await agents.advance(60_000);
      agents.members.delete("n3");
      await agents.advance(90_000);
      assert.equal(summary(), APPLIED);
    });

    it("gives way to a problem that every host sees", async () => {
      agents.addPeer("lap");
      block("n4");
      await agents.advance(20_000);
      agents.good.clear();
      await agents.advance(180_000);
      assert.equal(summary(), "False: no key");
      assert.equal(statusWrites(), 2, "the Peer was never accepted");
    });
  });

  const refusals = {
    "Kilo's CRD, which has no status": new StatusError(
      404,
      "NotFound",
      "cannot patch status of Peer lap: 404 the server could not find the requested resource",
    ),
    "a missing permission": new StatusError(403, "Forbidden", "cannot patch status of Peer lap: 403"),
  };
  for (const [what, refusal] of Object.entries(refusals)) {
    it(`with ${what}, each candidate warns once and retries hourly until the write succeeds`, async () => {
      agents.server.statusError = refusal;
      agents.addPeer("lap");
      agents.addPeer("phone");
      await agents.advance(10 * 60_000);
      const warnings = agents.lines.filter(({ level }) => level === "warn");
      assert.ok(warnings.length >= 1 && warnings.length <= 3, JSON.stringify(warnings));
      assert.equal(warnings[0]?.msg, "cannot write Peer status; the mesh is not affected");
      assert.ok(statusWrites() <= 3, `${statusWrites()} writes`);
      assert.equal(agents.server.holder, undefined);
      agents.server.statusError = undefined;
      await agents.advance(61 * 60_000);
      assert.equal(conditionOf("phone")?.status, "True");
    });
  }

  it("is written for a ClusterMesh Peer only if it has a problem", async () => {
    agents.addPeer("m--a--n", { "kilo-clustermesh.io/mesh": "m" });
    await agents.advance(60_000);
    assert.deepEqual(agents.server.requests, []);
    agents.good.clear();
    await agents.advance(30_000);
    assert.equal(conditionOf("m--a--n")?.status, "False");
  });
});

it("keeps a Peer accepted for warnings, and prefers rejection reasons over them", () => {
  const condition = { status: "", reason: "", message: "", lastTransitionTime: "" };
  const peers = new Map([["lap", { metadata: { name: "lap" }, condition }]]);
  const of = (...reasons: Parameters<typeof peerProblem>[1][]) => {
    const problems = groupProblems(reasons.map((reason) => peerProblem("lap", reason, reason)));
    const desired = statusUpdates(problems, peers, [])[0]?.condition;
    return [desired?.status, desired?.reason, desired?.message];
  };
  assert.deepEqual(of("host-bits-masked"), ["True", "HostBitsMasked", "host-bits-masked"]);
  assert.deepEqual(of("host-bits-masked", "peer-invalid", "peer-not-accepted", "name-unresolved"), [
    "False",
    "PeerInvalid",
    "peer-invalid; peer-not-accepted",
  ]);
});
