import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  key,
  laptopPeer,
  planInput,
  twoLocations,
  versionWithClaim,
  versionWithLevel,
} from "../../../mesh/fixtures.test-kit.ts";
import { CLUSTERMESH_LABELS, PEER_ANNOTATIONS } from "../../../mesh/index.ts";
import { answer, report, statusOf, tunnelTo } from "../../../status/cluster/fixtures.test-kit.ts";
import type { FailoverStatus } from "../../../status/index.ts";
import { encodeLines } from "../../framework/lines.ts";
import { palette } from "../../output/terminal.ts";
import { statusText } from "./text.ts";

const version = versionWithLevel("test");
const BASE = { role: "follower", leader: "", epoch: 0, preferred: "", gateways: [], problems: [] } as const;

function show(versions: Record<string, string>, failover: Record<string, Partial<FailoverStatus>> = {}) {
  const sketches = ["a1", "a2", "b1"].map((name) => [name, { version: versions[name] ?? version }]);
  const input = planInput("", { nodes: twoLocations(Object.fromEntries(sketches)) });
  const status = statusOf(input, (name) =>
    answer(report(name, { failover: { ...BASE, ...failover[name] } })),
  );
  return {
    status,
    text: encodeLines(statusText(status, { colors: palette({ isTerminal: () => false }), all: false })),
  };
}

describe("failover in kgctl status", () => {
  it("shows a standby, which stays a follower in JSON", () => {
    const { status, text } = show({}, { a2: { standby: { ready: true } } });
    assert.deepEqual([status.nodes[1]?.role, status.nodes[1]?.standby], ["follower", { state: "ready" }]);
    assert.deepEqual(status.locations[0]?.standbys, ["a2"]);
    assert.match(text, /^a2 +A +standby +ready$/m);
    assert.doesNotMatch(text, /Failover:|not ready/);
  });

  it("shows who took over, and why the former leader cannot take back over", () => {
    const { text } = show(
      { a2: versionWithClaim(version, 2, "A") },
      {
        a1: { standby: { ready: false, message: "its tunnels do not work" } },
        a2: { lastChange: { at: -300_000, from: "a1", to: "a2", reason: "leader-failed" } },
      },
    );
    assert.match(text, /^a1 +A +standby .*\na2 +A +leader /m);
    assert.match(text, /^a1: standby not ready: its tunnels do not work$/m);
    assert.match(text, /^a2: took over from a1 5m ago: leader-failed$/m);
  });

  it("shows a Peer's tunnel at the gateway that serves it, and none to a joined cluster's standby", () => {
    const a2 = { version: versionWithClaim(version, 2, "A") };
    const nodes = twoLocations({ a1: { version }, a2, b1: { version } });
    const standby = {
      metadata: {
        name: "standby",
        labels: { [CLUSTERMESH_LABELS.mesh]: "m" },
        annotations: { [PEER_ANNOTATIONS.probeAddress]: "10.6.128.1" },
      },
      spec: { publicKey: key(9), allowedIPs: ["10.6.128.1/32"] },
    };
    const devices: Record<string, string[]> = { a1: ["lap"], a2: ["b1"], b1: ["a2", "lap"] };
    const input = planInput("", { nodes, peers: [laptopPeer(), standby] });
    const reply = (name: string) =>
      answer(report(name, { tunnels: devices[name]?.map((to) => tunnelTo(to)) ?? [] }));
    const tunnelsOf = (selection = {}) =>
      statusOf(input, reply, selection).tunnels?.map(
        ({ ends: [a, b], state }) => `${a.name} ${b.name} ${state}`,
      );
    assert.deepEqual(tunnelsOf(), ["a1 lap active", "a2 b1 active", "b1 lap active"]);
    assert.deepEqual(tunnelsOf({ node: "a2" }), ["a1 lap active", "a2 b1 active"]);
    assert.deepEqual(
      statusOf(input, reply).peers.map(({ name, tunnels }) => [name, tunnels.active]),
      [["lap", 2]],
    );
  });

  it("shows blocked probes once", () => {
    const problems = [{ reason: "failover-probes-blocked", message: "no answer" }] as const;
    const { text } = show({}, { a2: { problems, standby: { ready: false, message: "no answer" } } });
    assert.deepEqual(text.match(/^a2: .*/gm), ["a2: failover-probes-blocked: no answer"]);
  });

  it("names the agents that keep failover off", () => {
    const { status, text } = show({ b1: "0.1.0" });
    assert.deepEqual(status.failoverBlockedBy, ["b1"]);
    assert.match(text, /^Failover: off, because of the agents on b1$/m);
    assert.match(text, /^a2 +A +follower /m);
  });
});
