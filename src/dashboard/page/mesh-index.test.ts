import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Trace } from "../../mesh/trace/index.ts";
import type { ClusterStatus, NodeSummary, Tunnel } from "../../status/cluster/index.ts";
import type { Finding } from "../../status/doctor/index.ts";
import type { ReportedPath } from "../../status/index.ts";
import type { End, MemberRow } from "../api/index.ts";
import { MeshIndex, nodeEnd, tunnelFigures } from "./mesh-index.ts";
import { filterRows, searchAll } from "./search.ts";
import type { Selection } from "./selection.ts";
import { nodeUrgency } from "./states.ts";

const AGENTS = { ready: 2, "not-ready": 0, unknown: 0 };
const COUNTS = { active: 0, idle: 0, stale: 0, "no-handshake": 0, missing: 0, unknown: 0 };
/** It has the name of a node. */
const PEER: End = { kind: "Peer", name: "a2" };
const [A1, A2, B1] = [nodeEnd("a1"), nodeEnd("a2"), nodeEnd("b1")];

function node(name: string, fields: Partial<NodeSummary> = {}): NodeSummary {
  const location = name.charAt(0);
  const leader = `${location}1`;
  const role = name === leader ? "leader" : "follower";
  return { name, location, role, leader, podCIDRs: [], agent: { state: "ready", version: "1" }, ...fields };
}

function tunnel(a: End, b: End): Tunnel {
  return {
    state: "active",
    ends: [
      { ...a, state: "active" },
      { ...b, state: "active" },
    ],
  };
}

function broken(kind: ReportedPath["kind"], from: string, to: End, via?: string): ReportedPath {
  return { kind, from, to, via, since: 0, cause: "udp-blocked", message: "", fix: "" };
}

const TUNNELS = [tunnel(A1, B1), tunnel(A1, PEER), tunnel(B1, PEER)];

function indexOf(fields: Partial<ClusterStatus> = {}): MeshIndex {
  return new MeshIndex({
    version: 1,
    generatedAt: "",
    mesh: { granularity: "location", subnet: "10.4.0.0/16", mode: "kilo" },
    summary: { agents: AGENTS, tunnels: COUNTS },
    locations: ["a", "b"].map((name) => ({ name, leaders: [`${name}1`], agents: AGENTS })),
    nodes: [node("a1"), node("a2"), node("b1", { podCIDRs: ["10.244.7.0/24"] }), node("b2")],
    peers: [{ name: PEER.name, cluster: "lab", allowedIPs: ["10.5.0.1/32"], tunnels: COUNTS }],
    ...fields,
  });
}

describe("the dashboard's index of a status", () => {
  it("finds the tunnels of a selection, and the query that lists them", () => {
    const index = indexOf();
    const cases: [Selection, number[], End | undefined][] = [
      [A2, [0, 1], A2],
      [{ kind: "Location", name: "b" }, [0, 2], B1],
      [{ kind: "Cluster", name: "lab" }, [1, 2], PEER],
      [{ kind: "Tunnel", ends: [B1, A1] }, [0], B1],
      [nodeEnd("removed"), [], undefined],
    ];
    for (const [selection, expected, owner] of cases) {
      assert.deepEqual(
        index.tunnelsOf(selection, TUNNELS).map((each) => TUNNELS.indexOf(each)),
        expected,
      );
      assert.deepEqual(index.tunnelOwner(selection), owner);
    }
    const fullMesh = indexOf({ nodes: [node("a1"), node("a2", { role: "leader", leader: "a2" })] });
    assert.equal(fullMesh.tunnelOwner({ kind: "Location", name: "a" }), undefined);
  });

  it("finds the broken paths of a selection and on a trace", () => {
    const brokenPaths = [
      broken("forwarded", "a2", B1, "a1"),
      broken("tunnel", "b1", A1),
      broken("tunnel", "a1", PEER),
    ];
    const index = indexOf({ brokenPaths });
    const trace = (...names: string[]) => {
      const hosts = names.map((name) => ({ kind: "node", name }));
      const hops = hosts.slice(1).map((to, at) => ({ from: hosts[at], to }));
      return { request: { hops }, reply: null } as unknown as Trace;
    };
    assert.deepEqual(index.brokenPathsOf(A1), brokenPaths);
    assert.deepEqual(index.brokenPathsOf(PEER), [brokenPaths[2]]);
    assert.deepEqual(index.brokenPathsOn(trace("a2", "a1", "b1")), brokenPaths.slice(0, 2));
    assert.deepEqual(index.brokenPathsOn(trace("a1", "b1")), [brokenPaths[1]]);
    assert.deepEqual(index.brokenPathsOn(trace("a1", "a2")), []);
  });

  it("finds the findings and unchecked items that name a selection", () => {
    const index = indexOf();
    const common = { severity: "error", cause: "", fix: "" } as const;
    const findings: Finding<string>[] = [
      { ...common, code: "host", objects: [{ kind: "Host", name: "a2" }] },
      { ...common, code: "peer", objects: [PEER] },
      { ...common, code: "path", objects: [B1], details: { nodes: ["a1"] } },
    ];
    const codes = (selection: Selection) => index.findingsOf(selection, findings).map(({ code }) => code);
    assert.deepEqual(codes({ kind: "Location", name: "a" }), ["host", "path"]);
    assert.deepEqual(codes({ kind: "Cluster", name: "lab" }), ["peer"]);
    const unchecked = [[], ["a1"], ["b1"]].map((nodes) => ({ checks: [], nodes, reason: "" }));
    assert.deepEqual(index.uncheckedOf(A1, unchecked), unchecked.slice(0, 2));
  });

  it("has a topology key that follows the leaders, but not the traffic", () => {
    const key = (fields: Partial<NodeSummary>) => indexOf({ nodes: [node("a1", fields)] }).topologyKey();
    assert.equal(key({ traffic: { receivedBytes: 1, sentBytes: 1 } }), key({}));
    assert.notEqual(key({ leader: "a2" }), key({}));
    assert.equal(key({ standby: { state: "unknown" } }), key({ standby: { state: "ready" } }));
  });

  it("takes the figures that only the far end reported, and reverses its rates", () => {
    const traffic = { receivedBytes: 0, sentBytes: 0, receivedBytesPerSecond: 1, sentBytesPerSecond: 2 };
    const far = { ...A1, state: "active", traffic, rttMs: 12, rttAgeSeconds: 240 } as const;
    const figures = tunnelFigures({ ...PEER, state: "unknown" }, far);
    assert.deepEqual(figures, { rttMs: 12, rtt: "12 ms, 4 min ago", received: 2, sent: 1 });
  });

  it("lists a stale or silent agent for attention, but not one that was not asked yet", () => {
    const unknown = (reason: "timeout" | "not-asked") => ({
      agent: { state: "unknown", reason, message: "" } as const,
    });
    const urgencies = [{}, unknown("not-asked"), { staleSeconds: 9 }, unknown("timeout")].map((fields) =>
      nodeUrgency(node("a1", fields)),
    );
    assert.deepEqual(urgencies, [0, 0, 1, 2]);
  });
});

describe("the dashboard's search", () => {
  const members = [{ name: "b", endpoint: "192.0.2.1:2379" } as MemberRow];
  const found = (search: string) =>
    searchAll({ index: indexOf(), members }, search).map(({ label, hint }) => `${label} (${hint})`);

  it("puts exact names first, and names that only contain the search last", () => {
    assert.deepEqual(found(" B "), [
      "b (Location)",
      "b (Member)",
      "b1 (Node in b)",
      "b2 (Node in b)",
      "lab (Joined cluster, 1 Peer)",
      "a2 (Peer of lab)",
    ]);
  });

  it("matches addresses, and needs every word", () => {
    assert.deepEqual(found("244.7"), ["b1 (Node in b)"]);
    assert.deepEqual(found("a2 10.5."), ["a2 (Peer of lab)"]);
    assert.deepEqual(found(".*"), []);
  });

  it("finds the CIDRs that contain an address", () => {
    const cidrs = ["10.2.0.0/25", "10.2.0.128/25", "fd00:0:0:1::/64", "fd00::/64", "a02::/16"];
    const containing = (address: string) => filterRows(cidrs, (cidr) => [undefined, cidr], address);
    assert.deepEqual(containing("10.2.0.127"), ["10.2.0.0/25"]);
    assert.deepEqual(containing("10.2.0.200"), ["10.2.0.128/25"]);
    assert.deepEqual(containing("FD00::1:0:0:0:5"), ["fd00:0:0:1::/64"]);
    assert.deepEqual(containing("fd00:0:0:0:1:2:3:4"), ["fd00::/64"]);
    assert.deepEqual(containing("10.2.0.300"), []);
  });
});
