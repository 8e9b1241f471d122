import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterConnectionStatus, PairSyncStatus } from "./input.ts";
import { meshStatus } from "./mesh-status.ts";
import { conditionText, NOW, type StatusOverrides, statusInput } from "./status.test-kit.ts";

const NOW_TEXT = "2026-12-01T00:00:00Z";
const NO_KEY = {
  reason: "NodeNoPublicKey",
  message: 'node "b1" is missing',
  node: "b1",
  transient: true,
} as const;
const NO_PEERS = { peers: new Map() };

describe("the status of a mesh", () => {
  it("lists the Peers, sync times and claimed networks of a healthy mesh", () => {
    const status = meshStatus(statusInput({ networks: { a: ["10.0.1.5/16", "fd00:0::/48"] } }));
    assert.deepEqual([status.clustersReady, status.peersReady], ["3/3", "12/12"]);
    const since = { lastTransitionTime: NOW_TEXT, observedGeneration: 1 };
    assert.deepEqual(status.conditions, [
      {
        type: "Ready",
        status: "True",
        reason: "Reconciled",
        message: "all clusters reconciled successfully",
        ...since,
      },
      {
        type: "NetworksOverlap",
        status: "False",
        reason: "NoOverlap",
        message: "all CIDRs are disjoint",
        ...since,
      },
    ]);
    const { conditions, ...first } = status.clusters?.[0] ?? {};
    assert.deepEqual(
      conditions?.map(({ type, status: value }) => `${type} ${value}`),
      ["Ready True", "Reachable True"],
    );
    const synced = "2026-11-30T23:58:20Z";
    assert.deepEqual(first, {
      name: "a",
      registeredPeers: 2,
      skippedNodes: 0,
      anchor: "a1",
      networks: ["10.0.0.0/16", "fd00::/48"],
      targets: [
        { name: "b", peers: 2, synced },
        { name: "c", peers: 2, synced },
      ],
    });
  });

  const overlap = { reason: "CIDROverlap", message: 'CIDR overlap between mesh "m" and mesh "o"' } as const;
  const table: Record<string, [StatusOverrides, string]> = {
    "networks overlap": [{ blocked: overlap }, "False NetworksOverlap: CIDR overlap detected across meshes"],
    "the spec is invalid": [
      { blocked: { reason: "SpecInvalid", message: "two clusters are local" } },
      "False SpecInvalid: two clusters are local",
    ],
    "a cluster is unreachable": [
      { connections: { b: { live: false, lastContactAt: NOW - 60 } } },
      "False ClusterUnreachable: b: unreachable since 2026-11-30T23:59:00Z",
    ],
    "a cluster has been unreachable for less than a minute": [
      { connections: { b: { live: false, lastContactAt: NOW - 59 } } },
      "True Reconciled: all clusters reconciled successfully",
    ],
    "a credential has expired": [
      { connections: { b: { live: false, lastContactAt: NOW - 99, credentialExpiresAt: NOW - 99 } } },
      "False CredentialExpired: b: its credential expired at 2026-11-30T23:58:21Z; join it again (kgctl clustermesh join)",
    ],
    "all other clusters are unreachable": [
      { connections: { b: { live: false, lastContactAt: 0 }, c: { live: false, lastContactAt: 0 } } },
      "False ClusterUnreachable: b: unreachable since 1970-01-01T00:00:00Z (and 2 more of 3 clusters)",
    ],
    "all nodes of a cluster are skipped": [
      { exported: { b: { skipped: [NO_KEY] } }, pairs: { "b>a": NO_PEERS, "b>c": NO_PEERS } },
      'False NoUsableNode: b: all of its nodes are skipped (1): node "b1" is missing',
    ],
    "only some nodes of a cluster are skipped": [
      { exported: { b: { skipped: [NO_KEY] } } },
      "True Reconciled: all clusters reconciled successfully",
    ],
    "a cluster has no nodes": [
      { pairs: { "b>a": NO_PEERS, "b>c": NO_PEERS } },
      "False NoNodes: b: it has no nodes",
    ],
    "a target gets nothing": [
      {
        pairs: { "b>c": { ...NO_PEERS, problems: [{ reason: "NotAccepted", message: "c refuses all" }] } },
      },
      "False NotAccepted: b: c gets none of its Peers: c refuses all",
    ],
    "writing fails": [
      { syncs: { "b>c": { upToDate: 0, error: "403 forbidden" } } },
      "False PeersNotWritten: b: cannot write to c: 403 forbidden",
    ],
    "another owner has a Peer's name": [
      {
        syncs: { "c>a": { upToDate: 1, conflicts: [{ reason: "Conflict", message: "m--c--1 is x's" }] } },
      },
      "False Conflict: c: in a: m--c--1 is x's",
    ],
    "another Peer has a node's key": [
      { pairs: { "c>a": { problems: [{ reason: "Conflict", message: "the laptop has the key of 1" }] } } },
      "False Conflict: c: in a: the laptop has the key of 1",
    ],
    "Peers are being written": [
      { syncs: { "c>a": { upToDate: 1 } } },
      "False WritingPeers: c: its Peers are being written",
    ],
    "a pair has not been compared yet": [
      { syncs: { "a>b": undefined } },
      "False NotCheckedYet: a: it has not been checked yet",
    ],
    "the mesh is being deleted": [
      { mesh: { deletionTimestamp: NOW_TEXT } },
      "False RemovingPeers: a: its Peers are being removed (and 2 more of 3 clusters)",
    ],
  };
  for (const [what, [overrides, expected]] of Object.entries(table)) {
    it(`sets Ready when ${what}`, () =>
      assert.equal(conditionText(meshStatus(statusInput(overrides)), "Ready"), expected));
  }

  it("has separate Ready and Reachable conditions for each cluster", () => {
    const unreachable: ClusterConnectionStatus = { live: false, lastContactAt: 0 };
    const status = meshStatus(statusInput({ connections: { b: unreachable, c: unreachable } }));
    assert.equal(
      conditionText(status, "Ready", "a"),
      "False NoOtherCluster: no other cluster can be reached",
    );
    assert.equal(conditionText(status, "Reachable", "a"), "True ClusterReached: its nodes are being watched");
  });

  it("describes an overlap in its own condition, and claims no new networks", () => {
    const status = meshStatus(statusInput({ blocked: overlap }));
    assert.equal(conditionText(status, "NetworksOverlap"), `True CIDROverlap: ${overlap.message}`);
    assert.deepEqual(
      status.clusters?.map(({ networks }) => networks),
      [undefined, undefined, undefined],
    );
    const running = meshStatus(statusInput());
    const grown = statusInput({ status: running, networks: { a: ["10.9.0.0/16"] }, blocked: overlap });
    assert.deepEqual(meshStatus(grown).clusters?.[0]?.networks, ["10.0.0.0/16"]);
  });
});

describe("a status update", () => {
  const before = meshStatus(statusInput());
  const later = { status: before, now: NOW + 3600 };

  it("is identical if only the time has changed", () => {
    assert.equal(JSON.stringify(meshStatus(statusInput(later))), JSON.stringify(before));
  });

  it("changes a transition time only if the condition's status changes", () => {
    const failing = meshStatus(statusInput({ ...later, syncs: { "b>c": { error: "timeout" } } }));
    const times = (status: typeof before) =>
      [...(status.conditions ?? []), ...(status.clusters?.[1]?.conditions ?? [])].map(
        ({ type, lastTransitionTime }) => `${type} ${lastTransitionTime}`,
      );
    const changed = "2026-12-01T01:00:00Z";
    const expected = [
      `Ready ${changed}`,
      `NetworksOverlap ${NOW_TEXT}`,
      `Ready ${changed}`,
      `Reachable ${NOW_TEXT}`,
    ];
    assert.deepEqual(times(failing), expected);
    const stillFailing = { status: failing, now: NOW + 7200, syncs: { "b>c": { error: "refused" } } };
    assert.deepEqual(times(meshStatus(statusInput(stillFailing))), expected);
  });

  it("keeps the previous status after a restart, until the clusters have been checked", () => {
    const unknown = Object.fromEntries(["a", "b", "c"].map((name) => [name, undefined]));
    const pairs = ["a>b", "a>c", "b>a", "b>c", "c>a", "c>b"];
    const syncs = Object.fromEntries(pairs.map((pair) => [pair, undefined]));
    const fresh = statusInput({ ...later, connections: unknown, exported: unknown, syncs });
    assert.equal(JSON.stringify(meshStatus(fresh)), JSON.stringify(before));
  });

  it("stays ready while a new Peer is written, but only for the previous generation", () => {
    const writing: StatusOverrides = { ...later, mesh: { generation: 2 }, syncs: { "b>c": { desired: 3 } } };
    const status = meshStatus(statusInput(writing));
    const ready = status.conditions?.[0];
    assert.deepEqual([ready?.status, ready?.observedGeneration, status.peersReady], ["True", 1, "12/13"]);
    const done = meshStatus(statusInput({ ...writing, status, syncs: {} }));
    assert.equal(done.conditions?.[0]?.observedGeneration, 2);
  });
});

describe("problems in a status", () => {
  const skipped = (count: number) =>
    Array.from({ length: count }, (_, index) => ({
      ...NO_KEY,
      node: `n${index}`,
      message: `node "n${index}"`,
    }));

  it("are grouped by reason regardless of order, and count once if they occur in two targets", () => {
    const problem = { reason: "HostBitsMasked", message: "x" } as const;
    const pairs = { "a>b": { problems: [problem] }, "a>c": { problems: [problem] } };
    const inOrder = meshStatus(statusInput({ pairs, exported: { a: { skipped: skipped(3) } } }));
    const reversed = statusInput({ pairs, exported: { a: { skipped: skipped(3).reverse() } } });
    assert.deepEqual(inOrder.clusters?.[0]?.problems, [
      { reason: "HostBitsMasked", count: 1, message: "x" },
      { reason: "NodeNoPublicKey", count: 3, message: 'node "n0"' },
    ]);
    assert.deepEqual(meshStatus(reversed), inOrder);
  });

  it("include postponed removals, with the annotation that confirms them", () => {
    const status = meshStatus(statusInput({ syncs: { "a>b": { heldBack: 7 } } }));
    assert.equal(status.clusters?.[0]?.targets?.[0]?.held, 7);
    assert.match(status.clusters?.[0]?.problems?.[0]?.message ?? "", /^7 Peers in b .*confirm-removal=a/);
  });

  it("include a credential in the last quarter of its lifetime", () => {
    const connection = (left: number): ClusterConnectionStatus => ({
      live: true,
      credentialIssuedAt: NOW + left - 4000,
      credentialExpiresAt: NOW + left,
    });
    const problemsWith = (left: number) =>
      meshStatus(statusInput({ connections: { a: connection(left) } })).clusters?.[0]?.problems?.map(
        ({ reason }) => reason,
      );
    assert.deepEqual([problemsWith(1000), problemsWith(999)], [undefined, ["CredentialEnds"]]);
  });

  it("include a credential with an unknown issue time in its last week", () => {
    const connection: ClusterConnectionStatus = { live: true, credentialExpiresAt: NOW + 6 * 86_400 };
    const [problem] =
      meshStatus(statusInput({ connections: { a: connection } })).clusters?.[0]?.problems ?? [];
    assert.equal(problem?.reason, "CredentialEnds");
  });

  it("are truncated, both for a huge message and for 128 failing clusters", () => {
    const long = { ...NO_KEY, message: "😀".repeat(500_000) };
    const [problem] =
      meshStatus(statusInput({ exported: { a: { skipped: [long] } } })).clusters?.[0]?.problems ?? [];
    assert.ok(
      problem !== undefined &&
        problem.message.length <= 512 &&
        !/[\ud800-\udbff](?![\udc00-\udfff])/.test(problem.message),
    );

    const base = statusInput();
    const clusters = Array.from({ length: 128 }, (_, index) => ({
      name: `c${index}`,
      allowedNetworks: ["10.0.0.0/8"],
    }));
    const failing = (): PairSyncStatus => ({
      upToDate: 0,
      desired: 1,
      heldBack: 0,
      conflicts: [],
      error: "x".repeat(1000),
    });
    const huge = meshStatus({ ...base, mesh: { ...base.mesh, spec: { clusters } }, syncStatusOf: failing });
    assert.ok(JSON.stringify(huge).length < 1_000_000);
    assert.equal(huge.clusters?.length, 128);
  });
});
