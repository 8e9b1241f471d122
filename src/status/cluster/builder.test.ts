import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { K1, laptopPeer, NOW, peer, planInput, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import type { LiveStatus, TunnelStatus } from "../live-status.ts";
import { noAnswer } from "./agent-reply.ts";
import { answer, fullMesh, report, statusOf, tunnelTo } from "./fixtures.test-kit.ts";

const TIMEOUT = noAnswer("timeout", "no response");
const INPUT = planInput("", { peers: [laptopPeer()] });

/** Agents that are not named time out. */
function withDevices(devices: Record<string, Partial<LiveStatus>>, input = INPUT) {
  return statusOf(input, (name) => (name in devices ? answer(report(name, devices[name])) : TIMEOUT));
}

function stateOf(a1: Partial<TunnelStatus>, b1: Partial<TunnelStatus> = a1) {
  const devices = { a1: { tunnels: [tunnelTo("b1", a1)] }, b1: { tunnels: [tunnelTo("a1", b1)] } };
  return withDevices(devices).tunnels?.[0]?.state;
}

describe("the cluster status", () => {
  it("shows roles, and each tunnel from both ends", () => {
    const status = withDevices({
      a1: {
        tunnels: [
          tunnelTo("b1", { sentBytes: 7 }),
          tunnelTo("lap", { latestHandshake: NOW - 2, endpoint: "x:1" }),
        ],
      },
      a2: {},
      b1: { tunnels: [tunnelTo("a1", { latestHandshake: NOW - 4 }), tunnelTo("lap")] },
    });
    assert.deepEqual(
      status.nodes.map(({ name, role, leader }) => `${name} ${role} ${leader}`),
      ["a1 leader a1", "a2 follower a1", "b1 leader b1"],
    );
    assert.deepEqual([status.summary.agents.ready, status.summary.tunnels.active], [3, 3]);
    const [tunnel] = status.tunnels ?? [];
    assert.deepEqual(
      [tunnel?.handshakeAgeSeconds, tunnel?.ends.map(({ traffic }) => traffic?.sentBytes)],
      [4, [7, 2048]],
    );
    assert.deepEqual(status.nodes[0]?.traffic, { receivedBytes: 200, sentBytes: 2055 });
    const { endpoint, handshakeAgeSeconds, traffic } = status.peers[0] ?? {};
    assert.deepEqual(
      [endpoint, handshakeAgeSeconds, traffic],
      ["x:1", 2, { receivedBytes: 200, sentBytes: 4096 }],
    );
  });

  it("calls an expired session stale only if a keepalive should have renewed it", () => {
    const old = { latestHandshake: NOW - 3_600 };
    assert.equal(stateOf({ latestHandshake: NOW - 180 }), "active");
    assert.equal(stateOf(old), "idle");
    assert.equal(stateOf(old, { ...old, persistentKeepalive: 25 }), "stale");
    assert.equal(stateOf({ ...old, persistentKeepalive: 7_200 }), "idle");
    assert.equal(stateOf({ latestHandshake: 0 }), "no-handshake");
    assert.equal(stateOf({}, { owner: undefined }), "missing");
  });

  it("recognizes a tunnel by its key while the agent has no plan", () => {
    assert.equal(stateOf({}, { owner: undefined, publicKey: K1 }), "active");
  });

  it("measures ages on the clock of the agent that reports them", () => {
    const ages = [-86_400, 86_400].map((skew) => {
      const a1 = {
        now: (NOW + skew) * 1_000,
        tunnels: [tunnelTo("b1", { latestHandshake: NOW + skew - 9 })],
      };
      return withDevices({ a1 }).tunnels?.[0]?.handshakeAgeSeconds;
    });
    assert.deepEqual(ages, [9, 9]);
  });

  it("gives an unknown agent no traffic, and a Peer no partial sum", () => {
    const { nodes, peers, tunnels } = withDevices({ a1: { tunnels: [tunnelTo("b1"), tunnelTo("lap")] } });
    assert.deepEqual(nodes[2]?.agent, { state: "unknown", reason: "timeout", message: "no response" });
    assert.deepEqual([nodes[2]?.traffic, peers[0]?.traffic], [undefined, undefined]);
    assert.deepEqual(
      tunnels?.map(({ state }) => state),
      ["active", "active", "unknown"],
    );
    assert.deepEqual(tunnels?.[0]?.ends[1], { kind: "Node", name: "b1", state: "unknown" });
  });

  it("does not take an unreadable device for an empty one", () => {
    const { nodes, summary } = withDevices({ a1: { tunnelsError: "no such device" } });
    assert.deepEqual(
      [nodes[0]?.agent.state, nodes[0]?.traffic, summary.tunnels.unknown],
      ["not-ready", undefined, 3],
    );
  });

  it("rejects the report of another node", () => {
    const { nodes } = statusOf(INPUT, () => answer(report("a1")));
    assert.deepEqual(
      nodes.map(({ agent }) => agent.state),
      ["ready", "unknown", "unknown"],
    );
  });

  it("explains excluded objects and Kilo's agents", () => {
    const nodes = twoLocations({ a2: { lastSeen: NOW - 600 }, b1: { kilo: true } });
    const input = planInput("", { nodes, peers: [peer("bad", { allowedIPs: ["10.5.0.9/32"] })] });
    const status = statusOf(input, () => noAnswer("no-pod", "none"));
    assert.match(`${status.nodes[1]?.role} ${status.nodes[1]?.excludedBecause}`, /^excluded last check-in/);
    assert.match(JSON.stringify(status.nodes[2]?.agent), /unsupported.*Kilo/);
    assert.match(status.peers[0]?.excludedBecause ?? "", /publicKey/);
    assert.equal(status.tunnels?.length, 1);
  });

  it("plans no tunnel inside a location with granularity cross", () => {
    const { tunnels } = withDevices({}, planInput("", { options: { granularity: "cross" } }));
    assert.deepEqual(
      tunnels?.map(({ ends }) => ends.map(({ name }) => name).join()),
      ["a1,b1", "a2,b1"],
    );
  });

  it("counts the tunnels of 5,000 nodes, and lists those of a selected one", () => {
    const input = fullMesh(5_000);
    const tunnels = input.nodes.map(({ metadata }) => tunnelTo(metadata.name));
    const reply = (name: string) => (name === "n7" ? answer(report(name, { tunnels })) : TIMEOUT);
    const all = statusOf(input, reply);
    assert.deepEqual(
      [all.tunnels, all.summary.tunnels.active, all.summary.tunnels.unknown],
      [undefined, 4_999, (4_999 * 4_998) / 2],
    );
    const one = statusOf(input, reply, { node: "n7" });
    assert.deepEqual([one.nodes.length, one.tunnels?.length, one.summary.tunnels.unknown], [1, 4_999, 0]);
  });
});
