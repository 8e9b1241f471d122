/** How clock skew affects membership and which problems it causes. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { evaluateLiveness, type Observations } from "../../health/index.ts";
import { NOW, type NodeSketch, planInput, twoLocations } from "../fixtures.test-kit.ts";
import { finish } from "../steps.ts";
import { readMesh } from "./mesh.ts";

const HOUR = 3600;

/**
 * Returns the ready nodes and the problems on a1. `received` holds when each check-in arrived, by a1's clock.
 */
function observe(
  lastSeen: { a1?: number; a2: number; b1: number },
  { received, now = NOW, kilo, ...input }: Sketch = {},
) {
  const overrides: Record<string, Partial<NodeSketch>> = {
    a1: { lastSeen: lastSeen.a1 ?? now },
    a2: { lastSeen: lastSeen.a2, kilo: kilo ?? false },
    b1: { lastSeen: lastSeen.b1 },
  };
  const liveness = evaluateLiveness({
    now,
    receivedAt: received && new Map(Object.entries(received)),
    ...input,
  });
  const facts = finish(readMesh(planInput("a1", { nodes: twoLocations(overrides), now, liveness })));
  return {
    alive: facts.readyNodes.map(({ name }) => name),
    problems: facts.problems.map(({ object, reason, message }) => {
      return reason.startsWith("clock") ? `${object.kind} ${object.name}: ${message}` : reason;
    }),
  };
}

type Sketch = Partial<Pick<Observations, "now" | "lastContact" | "outage">> & {
  readonly received?: Readonly<Record<string, number>>;
  readonly kilo?: boolean;
};

describe("this host's clock is an hour ahead", () => {
  const others = { a2: NOW - HOUR - 20, b1: NOW - HOUR - 5 };

  it("nodes whose check-ins arrive stay alive, and the host's clock is reported", () => {
    assert.deepEqual(observe(others, { received: { a2: NOW - 20, b1: NOW - 5 } }), {
      alive: ["a1", "a2", "b1"],
      problems: ["Host a1: this host's clock is an hour or more ahead of those of most other nodes"],
    });
  });

  it("a node whose check-ins stop is excluded", () => {
    const { alive } = observe(others, { received: { a2: NOW - 61, b1: NOW - 5 } });
    assert.deepEqual(alive, ["a1", "b1"]);
  });

  it("all nodes stay alive during an API server outage", () => {
    const duringOutage = { received: { a2: NOW - 20, b1: NOW - 5 }, now: NOW + HOUR, lastContact: NOW };
    assert.deepEqual(observe(others, duringOutage).alive, ["a1", "a2", "b1"]);
    const back = { ...duringOutage, lastContact: NOW + HOUR, outage: { start: NOW, end: NOW + HOUR } };
    assert.deepEqual(observe(others, back).alive, ["a1", "a2", "b1"]);
  });

  it("a mixed mesh compares timestamps as Kilo does, and the host's clock is reported", () => {
    assert.deepEqual(observe(others, { received: { a2: NOW - 20, b1: NOW - 5 }, kilo: true }), {
      alive: ["a1"],
      problems: [
        "node-stale",
        "node-stale",
        "Host a1: this host's clock is an hour or more ahead of those of most other nodes",
      ],
    });
  });
});

describe("this host's clock is an hour behind", () => {
  const others = { a2: NOW + HOUR + 10, b1: NOW + HOUR };

  it("the skew is reported before any check-in has arrived", () => {
    assert.deepEqual(observe(others), {
      alive: ["a1", "a2", "b1"],
      problems: ["Host a1: this host's clock is an hour or more behind those of most other nodes"],
    });
  });

  it("a dead node is excluded although its last check-in is in the future", () => {
    assert.deepEqual(observe(others, { received: { a2: NOW - 61, b1: NOW - 5 } }).alive, ["a1", "b1"]);
  });
});

describe("another node's clock is wrong", () => {
  it("a node that is behind stays alive and is reported", () => {
    const received = { a2: NOW - 5, b1: NOW - 5 };
    assert.deepEqual(observe({ a2: NOW - HOUR, b1: NOW - 5 }, { received }), {
      alive: ["a1", "a2", "b1"],
      problems: ["Node a2: its clock is a minute or more behind this host's"],
    });
  });

  it("a node that is ahead is reported whether or not its check-in was observed", () => {
    for (const received of [undefined, { a2: NOW - 5, b1: NOW - 5 }]) {
      assert.deepEqual(observe({ a2: NOW + HOUR, b1: NOW - 5 }, { ...(received && { received }) }), {
        alive: ["a1", "a2", "b1"],
        problems: ["Node a2: its clock is an hour or more ahead of this host's"],
      });
    }
  });

  it("stale nodes are not reported as skewed", () => {
    assert.deepEqual(observe({ a2: NOW - HOUR, b1: NOW - HOUR }).problems, ["node-stale", "node-stale"]);
  });

  it("check-ins first seen after an outage are not reported as skewed", () => {
    const outage = { start: NOW - 300, end: NOW };
    const { problems } = observe(
      { a2: NOW - 200, b1: NOW - 100 },
      { received: { a2: NOW, b1: NOW }, outage },
    );
    assert.deepEqual(problems, []);
  });

  it("with only two nodes, the skew is reported on the other node", () => {
    const nodes = twoLocations({ a2: { lastSeen: NOW + HOUR } }).slice(0, 2);
    const { problems } = finish(readMesh(planInput("a1", { nodes })));
    assert.deepEqual(
      problems.map(({ object }) => `${object.kind} ${object.name}`),
      ["Node a2"],
    );
  });
});

it("receipt times from before the clock was set back are ignored", () => {
  const received = { a2: NOW + HOUR, b1: NOW - 5 };
  assert.deepEqual(observe({ a2: NOW - 100, b1: NOW - 5 }, { received }).alive, ["a1", "b1"]);
});
