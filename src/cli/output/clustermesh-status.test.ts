import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { ClusterMeshStatus, Condition, MeshReport } from "../../clustermesh/index.ts";
import { encodeLines } from "../framework/lines.ts";
import { isReady, meshStatusText } from "./clustermesh-status.ts";

const NOW = 1_767_225_600;
const TIME = "2026-01-01T00:00:00Z";

describe("the text of a ClusterMesh status", () => {
  it("shows connections, errors, skipped nodes and credential expiry", () => {
    const text = encodeLines(meshStatusText(summary(STATUS), NOW));
    assert.equal(
      text,
      [
        "ClusterMesh kilo-system/prod: NOT READY, cluster b is down (X)",
        "",
        "Connections:",
        "  b reaches a through 1 Peer, written 2026-01-01T00:00:00Z",
        "  b is unreachable: connection refused",
        "  a reaches b through 3 Peers; the removal of 2 more is on hold; ERROR: refused",
        "",
        "Skipped:",
        '  a: NodeNoPodCIDR (2): node "x" has none',
        "",
        "Hub credentials:",
        "  b: EXPIRED 2026-01-01T00:00:00Z; existing Peers are kept, but no longer updated",
        "  c: valid until 2026-01-01T00:01:00Z, renewed at half of its lifetime",
        "  d: NONE: there is no Secret x",
        "  to rejoin b, run: kgctl clustermesh join --context hub --context b",
        "",
        "See docs/reference/clustermesh.md for the meaning of each reason.",
        "",
      ].join("\n"),
    );
  });

  it("names overlapping networks, which the Ready condition does not", () => {
    const ready = { ...condition("Ready", "CIDR overlap detected across meshes"), reason: "NetworksOverlap" };
    const overlap = { ...condition("NetworksOverlap", "10.0.0.0/8 is b's"), status: "True" } as const;
    const text = encodeLines(meshStatusText(summary({ conditions: [ready, overlap] }), NOW));
    assert.match(text, /^ClusterMesh kilo-system\/prod: NOT READY, 10\.0\.0\.0\/8 is b's/);
  });

  it("shows the Services of each cluster, and is ready only if they are", () => {
    const ready = { ...condition("Ready", "2 clusters"), status: "True" } as const;
    const synced = { ...condition("ServicesReady", "up to date"), status: "True" } as const;
    const denied = condition("ServicesReady", "denied");
    const show = (ofMesh: readonly Condition[], ofClusters: readonly Condition[], enabled = true) => {
      const clusters = ofClusters.map((each, index) => ({
        name: `c${index}`,
        registeredPeers: 0,
        skippedNodes: 0,
        conditions: [each],
      }));
      const report = summary({ conditions: [ready, ...ofMesh], clusters });
      const mesh = { ...report.mesh, spec: { clusters: [], services: { enabled } } };
      return [
        isReady(mesh),
        /\nServices:\n(.*?)\n\n/s.exec(encodeLines(meshStatusText({ ...report, mesh }, NOW)))?.[1],
      ];
    };
    assert.deepEqual(show([synced], [synced]), [true, "  c0: ready"]);
    assert.deepEqual(show([denied], [synced, denied]), [false, "  c0: ready\n  c1: NOT READY, denied (X)"]);
    assert.match(show([], []).join(), /^false, {2}NOT READY, the controller does not report/);
    assert.deepEqual(show([], [], false), [true, undefined]);
  });

  it("points at the controller if there is no status", () => {
    assert.match(
      encodeLines(meshStatusText(summary(undefined), NOW)),
      /of a, b: no status yet; is the controller/,
    );
  });

  it("is ready only if the Ready condition is true and current", () => {
    assert.equal(isReady(summary(STATUS).mesh), false);
    assert.equal(isReady(summary(undefined).mesh), false);
    const ready = {
      type: "Ready",
      status: "True",
      reason: "Reconciled",
      message: "",
      lastTransitionTime: TIME,
    } as const;
    assert.equal(isReady(summary({ conditions: [ready] }).mesh), true);
    const { mesh, ...rest } = summary({ conditions: [{ ...ready, observedGeneration: 1 }] });
    const changed = { ...mesh, metadata: { ...mesh.metadata, generation: 2 } };
    assert.equal(isReady(changed), false);
    assert.match(
      encodeLines(meshStatusText({ ...rest, mesh: changed }, NOW)),
      /: the latest change has not reached/,
    );
  });
});

const STATUS: ClusterMeshStatus = {
  conditions: [condition("Ready", "cluster b is down")],
  clusters: [
    {
      name: "a",
      registeredPeers: 1,
      skippedNodes: 2,
      problems: [{ reason: "NodeNoPodCIDR", count: 2, message: 'node "x" has none' }],
      targets: [{ name: "b", peers: 1, synced: TIME }],
    },
    {
      name: "b",
      registeredPeers: 3,
      skippedNodes: 0,
      conditions: [condition("Reachable", "connection refused")],
      targets: [{ name: "a", peers: 3, held: 2, error: "refused" }],
    },
  ],
};

it("offers a rejoin command from an annotation only if `join` could have written it", () => {
  const isOffered = (rejoin: string) => {
    const credentials = new Map([["b", { expiresAt: NOW, isRenewed: true, rejoin }]]);
    return meshStatusText({ ...summary(undefined), credentials }, NOW).some((line) => line.includes(rejoin));
  };
  const join = "kgctl clustermesh join --context hub";
  assert.ok(isOffered(`${join} --context 'b=it'\\''s $(b)' --server b=https://b:6443 --verify=false`));
  for (const rest of ["; id", " --context $(id)", " --context 'b'`id`''", " --kubeconfig /tmp/x"])
    assert.ok(!isOffered(join + rest), rest);
});

function condition(type: string, message: string) {
  return { type, status: "False", reason: "X", message, lastTransitionTime: TIME } as const;
}

function summary(status: ClusterMeshStatus | undefined): MeshReport {
  const clusters = ["a", "b"].map((name) => ({ name, allowedNetworks: ["10.0.0.0/8"] }));
  const rejoin = "kgctl clustermesh join --context hub --context b";
  return {
    mesh: { metadata: { namespace: "kilo-system", name: "prod" }, spec: { clusters }, status },
    credentials: new Map([
      ["b", { expiresAt: NOW, isRenewed: true, rejoin }],
      ["c", { expiresAt: NOW + 60, isRenewed: true, rejoin }],
      ["d", { isRenewed: false, error: "there is no Secret x" }],
    ]),
  };
}
