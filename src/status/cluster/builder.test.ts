import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { K1, laptopPeer, NOW, peer, planInput, twoLocations } from "../../mesh/fixtures.test-kit.ts";
import type { LiveStatus, TunnelStatus } from "../live-status.ts";
import { noAnswer } from "./agent-reply.ts";
import { ClusterStatusBuilder } from "./builder.ts";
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

  it("shows a tunnel as broken while its session is still active", () => {
    const why = { since: 0, cause: "udp-blocked", message: "", fix: "" } as const;
    const broken = [{ kind: "tunnel", to: { kind: "Node", name: "a1" }, ...why }] as const;
    const { tunnels, summary, nodes } = withDevices({
      a1: { tunnels: [tunnelTo("b1"), tunnelTo("lap")] },
      b1: { tunnels: [tunnelTo("a1"), tunnelTo("lap")], paths: { broken, omitted: 0 } },
    });
    assert.deepEqual(
      tunnels?.map(({ state, verdict }) => `${state} ${verdict}`),
      ["active broken", "active undefined", "active undefined"],
    );
    const { active, broken: count } = summary.tunnelVerdicts ?? {};
    assert.deepEqual([summary.tunnels.active, active, count], [3, 2, 1]);
    assert.equal(nodes[0]?.tunnelVerdicts?.broken, 1);
  });

  it("shows a silent Peer as offline only if it has no endpoint", () => {
    const verdict = (spec: object) => {
      const a1 = { tunnels: [tunnelTo("lap", { latestHandshake: 0 })] };
      const { tunnels } = withDevices({ a1 }, planInput("", { peers: [laptopPeer(spec)] }));
      const { state, verdict } = tunnels?.[1] ?? {};
      return [state, verdict];
    };
    assert.deepEqual(verdict({}), ["no-handshake", "offline"]);
    assert.deepEqual(verdict({ endpoint: { ip: "192.0.2.9", port: 51820 } }), ["no-handshake", undefined]);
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

describe("a cluster status that is kept up to date", () => {
  const a1 = (seconds: number, sentBytes: number, to = "b1") =>
    answer(report("a1", { now: (NOW + seconds) * 1_000, tunnels: [tunnelTo(to, { sentBytes })] }));
  const ownEnd = (builder: ClusterStatusBuilder) =>
    builder.tunnelsOf({ kind: "Node", name: "a1" }, 0)[0]?.ends[0];

  it("shows agents as unknown until they are asked", () => {
    const { nodes, brokenPaths } = new ClusterStatusBuilder(INPUT).build(0);
    assert.deepEqual(
      nodes.map(({ agent }) => agent.state === "unknown" && agent.reason),
      ["not-asked", "not-asked", "not-asked"],
    );
    assert.deepEqual([brokenPaths, nodes[0]?.traffic], [undefined, undefined]);
  });

  it("has rates from the second answer on, but not after a counter has restarted", () => {
    const builder = new ClusterStatusBuilder(INPUT);
    const rates = [a1(0, 1_000), a1(2, 5_000), a1(4, 10), a1(6, 10)].map((reply) => {
      builder.add("a1", reply);
      return [ownEnd(builder), builder.build(0).nodes[0]].map((each) => each?.traffic?.sentBytesPerSecond);
    });
    assert.deepEqual(rates.flat(), [undefined, undefined, 2_000, 2_000, undefined, undefined, 0, 0]);
  });

  it("shows no view, rate or round-trip time of a stale node, until it answers again", () => {
    const builder = new ClusterStatusBuilder(INPUT);
    const echo = (rttMs: number) => ({ size: 84, sent: 1, received: 1, rttMs });
    const results = [{ path: "tunnel", node: "b1", address: "", small: echo(90), full: echo(30) } as const];
    const value = { node: "a1", startedAt: 0, durationMs: 0, omitted: 0, results };
    builder.addProbe("a1", { ok: true, value, sentAt: 0, receivedAt: 0 });
    for (const reply of [a1(0, 0), a1(2, 8)]) builder.add("a1", reply);
    builder.markStale("a1");
    const { nodes, summary } = builder.build(3_000);
    assert.deepEqual([nodes[0]?.staleSeconds, nodes[0]?.traffic], [3, { receivedBytes: 100, sentBytes: 8 }]);
    assert.deepEqual(
      [summary.tunnels.active, ownEnd(builder)],
      [0, { kind: "Node", name: "a1", state: "unknown" }],
    );
    builder.add("a1", a1(4, 8));
    assert.deepEqual([builder.build(5_000).nodes[0]?.staleSeconds, ownEnd(builder)?.rttMs], [undefined, 30]);
  });

  it("gives the age of an old answer and of an old round-trip time, without calling them stale", () => {
    const builder = new ClusterStatusBuilder(INPUT);
    const small = { size: 84, sent: 1, received: 1, rttMs: 30 };
    const results = [{ path: "tunnel", node: "b1", address: "", small } as const];
    const value = { node: "a1", startedAt: 0, durationMs: 0, omitted: 0, results };
    builder.addProbe("a1", { ok: true, value, sentAt: 0, receivedAt: 0 });
    builder.add("a1", a1(0, 0));
    const agesAt = (seconds: number) => {
      const { nodes, tunnels } = builder.build(seconds * 1_000);
      return [nodes[0]?.staleSeconds, nodes[0]?.answerAgeSeconds, tunnels?.[0]?.ends[0].rttAgeSeconds];
    };
    assert.deepEqual([10, 60, 61].map(agesAt), [
      [undefined, undefined, undefined],
      [undefined, 60, undefined],
      [undefined, 61, 61],
    ]);
    builder.markStale("a1");
    assert.deepEqual(agesAt(62), [62, undefined, undefined]);
  });

  it("keeps its answers for a new topology, where a new tunnel is unknown rather than missing", () => {
    const earlier = new ClusterStatusBuilder(planInput("", {}));
    earlier.add("a1", a1(0, 0));
    const { nodes, tunnels = [] } = new ClusterStatusBuilder(INPUT, {}, earlier).build(0);
    assert.equal(nodes[0]?.agent.state, "ready");
    assert.deepEqual(
      tunnels.map(({ ends, state }) => `${ends[0].name} ${ends[1].name} ${state}`),
      ["a1 b1 active", "a1 lap unknown", "b1 lap unknown"],
    );
  });

  it("keeps the details of a mesh that is too large to list only on request", () => {
    const builder = new ClusterStatusBuilder(fullMesh(210));
    builder.add("n0", answer(report("n0", { tunnels: [tunnelTo("n1")] })), true);
    builder.add("n1", answer(report("n1", { tunnels: [tunnelTo("n0")] })));
    const tunnels = builder.tunnelsOf({ kind: "Node", name: "n0" }, 0);
    assert.deepEqual([builder.build(0).tunnels, tunnels.length], [undefined, 209]);
    assert.deepEqual(
      tunnels[0]?.ends.map(({ name, state, traffic }) => `${name} ${state} ${traffic?.sentBytes}`),
      ["n0 active 2048", "n1 active undefined"],
    );
  });
});
