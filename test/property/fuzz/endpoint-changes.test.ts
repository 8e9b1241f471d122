/** The full plan is the oracle for replacing path records and for reusing a plan. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import fc from "fast-check";
import { applyChanges } from "../../../src/mesh/changes/apply.test-kit.ts";
import { K3, key, learned, NOW, node, planInput, twoLocations } from "../../../src/mesh/fixtures.test-kit.ts";
import {
  applyMeshChange,
  type CurrentPlan,
  diffHost,
  finish,
  isEmptyChange,
  type Plan,
  type PlanInput,
  replan,
} from "../../../src/mesh/index.ts";
import {
  agentMeshes,
  annotate,
  moveNode,
  movePeer,
  ordinaryEndpoint,
  report,
  resync,
  type Step,
  steps,
} from "./generators/endpoint-changes.ts";
import { runs } from "./runs.ts";

/** Applies steps as the agent does, and compares the result of each with a plan from scratch. */
class Subject {
  #input: PlanInput;
  #current: CurrentPlan;

  constructor(input: PlanInput) {
    this.#input = input;
    this.#current = finish(replan(input, undefined, String));
  }

  /** Returns whether the step did without a full plan. */
  run(step: Step): boolean {
    const before = this.#current.plan;
    const { input, change } = step(this.#input);
    const replaced = change && applyMeshChange(this.#current, change, input.own.endpointProgress);
    const next = replaced ?? finish(replan(input, this.#current, String));
    const expected = finish(replan(input, undefined, String)).plan;
    assert.deepEqual(comparable(next.plan), comparable(expected));
    if (replaced !== undefined) {
      const { routing, device } = replaced;
      const host = [...routing, ...(device ? [device] : [])].reduce(applyChanges, before.state);
      assert.ok(isEmptyChange(diffHost(expected.state, host, { now: input.now })), "the host is outdated");
      const needed = diffHost(expected.state, before.state, { now: input.now });
      assert.equal(device?.device?.peers.length, needed.device?.peers.length);
    }
    [this.#input, this.#current] = [input, next];
    return next.plan.state.routes === before.state.routes;
  }
}

/** A reused plan has the times of earlier check-ins. */
function comparable(plan: Plan): unknown {
  const text = JSON.stringify(plan, (name, value) => {
    if (name === "lastSeen") return undefined;
    if (value instanceof Map) return Object.fromEntries(value);
    if (value instanceof Set) return [...value].sort();
    return typeof value === "bigint" ? String(value) : value;
  });
  return JSON.parse(text);
}

describe("replacing the records of changed endpoints", () => {
  it("gives the same plan as planning from scratch, after any sequence of changes", () => {
    let [incremental, total] = [0, 0];
    const sequences = fc.array(steps(), { minLength: 1, maxLength: 20, size: "max" });
    fc.assert(
      fc.property(agentMeshes(false), sequences, (input, sequence) => {
        const subject = new Subject(input);
        for (const { run } of sequence) incremental += Number(subject.run(run));
        total += sequence.length;
      }),
      // Shrinking a mesh and its steps can take many minutes.
      { ...runs(25), endOnFailure: true },
    );
    assert.ok(incremental > total / 5, `only ${incremental} of ${total} steps were incremental`);
  });

  it("plans again when a stale leader is heard from another endpoint", () => {
    const live = {
      name: "c1",
      location: "C",
      key: key(9),
      endpoint: "192.0.2.1:51820",
      internalIP: "10.0.2.9/24",
      podCIDR: "10.244.9.0/24",
    };
    // It has no tunnel at first, because its endpoint is the internal IP of a live node.
    const stale = {
      lastSeen: NOW - 3600,
      endpoint: "10.0.2.9:51820",
      internalIP: "10.0.2.9/24",
      annotations: { "wireguard-ip": "10.4.0.7/16" },
    };
    const input = planInput("a1", {
      nodes: [...twoLocations({ b1: stale }), node(live)],
      own: { endpointProgress: new Map() },
    });
    const own = { ...input.own, learned: [learned(K3, "192.0.2.9:4000", 5)] };
    new Subject(input).run(() => ({ input: { ...input, own } }));
  });

  it("needs no full plan for the common changes", () => {
    fc.assert(
      fc.property(agentMeshes(true), fc.nat(1_000), fc.nat(1_000), (input, a, b) => {
        const common = {
          "a node's endpoint": moveNode(a, ordinaryEndpoint(1)),
          "another node's endpoint": moveNode(b, ordinaryEndpoint(2)),
          "a Peer's endpoint": movePeer(a, ordinaryEndpoint(3), 0),
          "a Peer's keepalive": movePeer(a, undefined, 25),
          "a first report": report(a, key(100 + (a % input.peers.length)), ordinaryEndpoint(4)),
          "a second report": report(b, key(100 + (a % input.peers.length)), ordinaryEndpoint(5)),
          "a withdrawn report": report(a, key(100 + (a % input.peers.length)), undefined),
          "an annotation that has no effect": annotate(a, "kilo.squat.ai/wireguard-ip", ""),
          "a resync": resync(0, undefined, 30),
        };
        const subject = new Subject(input);
        for (const [name, step] of Object.entries(common)) assert.ok(subject.run(step), name);
      }),
      { ...runs(10), endOnFailure: true },
    );
  });
});
