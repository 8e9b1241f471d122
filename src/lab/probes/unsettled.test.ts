import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { report, tunnelTo } from "../../status/cluster/fixtures.test-kit.ts";
import type { FailoverStatus, LiveStatus, MeshStatus } from "../../status/index.ts";
import { type AgentView, type Expectations, whyUnsettled } from "./unsettled.ts";

interface Changes {
  readonly leader?: string;
  readonly mesh?: Partial<MeshStatus>;
  readonly live?: Partial<LiveStatus>;
  readonly failover?: Partial<FailoverStatus>;
  readonly view?: Partial<AgentView>;
}

/** An agent of a settled mesh, in which a1 leads a2, and b1 is alone in its location. */
function agent(name: string, { leader = `${name[0]}1`, ...changes }: Changes = {}): AgentView {
  const isLeader = leader === name;
  const remote = [tunnelTo(name === "b1" ? "a1" : "b1")];
  const failover: FailoverStatus = {
    ...(isLeader ? { role: "leader" } : { role: "standby", standby: { ready: true } }),
    ...{ leader, epoch: 0, preferred: `${name[0]}1`, gateways: [], problems: [] },
    ...(name === "b1" && { off: { reason: "no-standby", message: "" } }),
    ...changes.failover,
  };
  const live = { [isLeader ? "tunnels" : "standbyTunnels"]: remote, failover, ...changes.live };
  const segment = { name: name.slice(0, 1), leader };
  const mesh = { segment, isLeader, nodes: ["a1", "a2", "b1"], ...changes.mesh } as MeshStatus;
  return { name, takesBack: true, report: { ...report(name, live), mesh }, ...changes.view };
}

function reasons(changes: Record<string, Changes>, expected: Expectations = {}): string[] {
  return whyUnsettled(
    ["a1", "a2", "b1"].map((name) => agent(name, changes[name])),
    expected,
  );
}

describe("a mesh has not settled", () => {
  const followsA2 = { live: { tunnels: [tunnelTo("a2")] } };
  const afterFailover = { a1: { leader: "a2" }, a2: { leader: "a2" }, b1: followsA2 };
  const unsupported: Changes = { failover: { off: { reason: "unsupported", message: "" } } };

  it("while an agent is not ready, or does not know another", () => {
    assert.deepEqual(reasons({}), []);
    assert.deepEqual(reasons({ a2: { view: { notReady: "sync" } }, b1: { mesh: { nodes: ["a1", "b1"] } } }), [
      "a2 is not ready: sync",
      "b1 does not have a2 in its mesh",
    ]);
  });

  it("while the agents disagree about a leader", () => {
    assert.match(reasons({ a2: { leader: "a2" } }).join(), /a1 leads the same location as a2/);
    assert.deepEqual(reasons({ b1: followsA2 }), ["b1 takes a2 for a leader, but that node does not"]);
    assert.match(
      reasons({ a2: { failover: { leader: "a2" } } }).join(),
      /a2 has not applied the change of leader/,
    );
  });

  it("while a standby is not ready, or has no tunnel", () => {
    const starting = { a2: { failover: { standby: { ready: false, message: "starting" } } } };
    assert.deepEqual(reasons(starting), ["a2 is not a ready standby: starting"]);
    assert.deepEqual(reasons(starting, { standbys: false }), []);
    assert.deepEqual(reasons({ a2: { live: { standbyTunnels: undefined } } }), [
      "a2 is a standby without tunnels",
    ]);
  });

  it("while a handover is due", () => {
    assert.deepEqual(reasons(afterFailover), ["a1 is the preferred gateway, and has not taken over from a2"]);
    assert.deepEqual(reasons(afterFailover, { leaders: ["a2"] }), []);
    assert.deepEqual(reasons({ ...afterFailover, a1: { leader: "a2", view: { takesBack: false } } }), []);
    assert.deepEqual(reasons({ a2: { failover: { handover: "preparing" } } }), ["a2 is taking over from a1"]);
  });

  it("until the expected leaders and claims are there", () => {
    assert.deepEqual(reasons({}, { leaders: ["a2"] }), ["a2 does not lead: a1 does"]);
    assert.deepEqual(reasons({}, { claims: true }), ["a1 has not claimed its location"]);
    assert.deepEqual(reasons({ a1: { failover: { epoch: 1 } } }, { claims: true }), []);
  });

  it("until failover is on everywhere, or off because of an old agent", () => {
    const old = { view: { report: undefined } };
    assert.deepEqual(reasons({ a2: unsupported }), ["a2 has not turned failover on"]);
    assert.deepEqual(reasons({ a2: unsupported, b1: old }), [
      "a1 has not seen that b1 runs without failover",
    ]);
    assert.deepEqual(reasons({ a1: unsupported, a2: unsupported, b1: old }), []);
  });
});
