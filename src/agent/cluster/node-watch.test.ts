import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Change } from "../../kube/index.ts";
import type { HostState, NodeObject } from "../../mesh/index.ts";
import { createFakeClock } from "../../runtime/fake-clock.test-kit.ts";
import { NodeWatch } from "./node-watch.ts";

const NOW = 1_700_000_000;
const EMPTY_HOST = { routes: [] } as unknown as HostState;

describe("NodeWatch", () => {
  it("ignores the check-in of a live node, unless something else changed too", () => {
    assert.equal(triggers(changed(node(NOW - 30), node(NOW))), false);
    assert.equal(triggers(changed(node(NOW - 30), node(NOW, { "kilo.squat.ai/key": "k" }))), true);
    assert.equal(triggers(changed(node(NOW - 30), { ...node(NOW), spec: { podCIDR: "10.0.0.0/24" } })), true);
  });

  it("reconciles when a node recovers, is added or is removed", () => {
    assert.equal(triggers(changed(node(NOW - 60), node(NOW))), true);
    assert.equal(triggers({ kind: "added", name: "a", object: node(NOW) }), true);
    assert.equal(triggers({ kind: "removed", name: "a", previous: node(NOW) }), true);
  });

  it("reconciles when a node switches between Kilo and Kilomesh", () => {
    const kilo = node(NOW, { "kilomesh.io/agent": `1.0.0 ${NOW - 30}` });
    assert.equal(triggers(changed(node(NOW - 30), kilo)), true);
    assert.equal(triggers(changed(kilo, node(NOW + 30))), true);
  });

  it("reconciles when a node reports that WireGuard has stopped working", () => {
    const broken = node(NOW, { "kilomesh.io/agent": `1.0.0+no-tunnel ${NOW}` });
    assert.equal(triggers(changed(node(NOW - 30), broken)), true);
  });

  it("ignores the check-ins of a live node whose clock is an hour off", () => {
    for (const time of [NOW - 3600, NOW + 3600]) {
      const first = changed(node(time - 60), node(time - 30));
      assert.equal(triggers(first, changed(node(time - 30), node(time))), false);
    }
  });
});

/** Whether the last of the events requests a reconcile. */
function triggers(...changes: Change<NodeObject>[]): boolean {
  let isTriggered = false;
  const watch = new NodeWatch({
    nodes: { items: () => new Map(), synced: true, lastContactAt: NOW * 1000, lastError: undefined },
    hostname: "local",
    clock: createFakeClock(NOW * 1000),
    onChange: () => {
      isTriggered = true;
    },
  });
  watch.liveness(EMPTY_HOST);
  for (const change of changes) {
    isTriggered = false;
    watch.handle(change);
  }
  return isTriggered;
}

function changed(previous: NodeObject, object: NodeObject): Change<NodeObject> {
  return { kind: "changed", name: "a", previous, object };
}

function node(lastSeen: number, annotations: Readonly<Record<string, string>> = {}): NodeObject {
  return {
    metadata: {
      name: "a",
      annotations: {
        "kilo.squat.ai/last-seen": String(lastSeen),
        "kilomesh.io/agent": `1.0.0 ${lastSeen}`,
        ...annotations,
      },
    },
  };
}
