/** Status input for a healthy mesh of three clusters. Tests override the parts that they care about. */
import type { PublicKey } from "../../wireguard/index.ts";
import type { ClusterMeshObject, ClusterMeshStatus, Condition } from "../api/types.ts";
import type { DesiredPeer, ExportSummary, MemberPlan, MeshPlan, PairPlan } from "../plan/model.ts";
import type { ClusterConnectionStatus, PairSyncStatus, StatusInput } from "./input.ts";

/** 2026-12-01T00:00:00Z */
export const NOW = 1_796_083_200;

const NAMES = ["a", "b", "c"];

export interface StatusOverrides {
  readonly mesh?: Partial<ClusterMeshObject["metadata"]>;
  readonly status?: ClusterMeshStatus | undefined;
  readonly networks?: Readonly<Record<string, readonly string[]>>;
  readonly blocked?: MeshPlan["blocked"];
  readonly exported?: Readonly<Record<string, Partial<ExportSummary> | undefined>>;
  readonly warnings?: Readonly<Record<string, MemberPlan["warnings"]>>;
  readonly connections?: Readonly<Record<string, ClusterConnectionStatus | undefined>>;
  /** Keyed by `source>target`, like `syncs`. */
  readonly pairs?: Readonly<Record<string, Partial<PairPlan>>>;
  readonly syncs?: Readonly<Record<string, Partial<PairSyncStatus> | undefined>>;
  readonly now?: number;
}

export function statusInput(overrides: StatusOverrides = {}): StatusInput {
  const { syncs = {}, connections = {}, now = NOW, blocked } = overrides;
  const clusters = NAMES.map((name, index) => ({
    name,
    allowedNetworks: overrides.networks?.[name] ?? [`10.${index}.0.0/16`],
  }));
  const metadata = { name: "m", namespace: "n", uid: "u", generation: 1, ...overrides.mesh };
  return {
    mesh: { metadata, spec: { clusters }, status: overrides.status },
    plan: { blocked, members: NAMES.map((name) => memberPlan(name, overrides)) },
    connectionOf: (name) => (name in connections ? connections[name] : { live: true, lastContactAt: now }),
    syncStatusOf: (source, target) => {
      const pair = `${source}>${target}`;
      if (pair in syncs && syncs[pair] === undefined) return undefined;
      return { upToDate: 2, desired: 2, heldBack: 0, syncedAt: NOW - 100, conflicts: [], ...syncs[pair] };
    },
    now,
  };
}

function memberPlan(name: string, { exported = {}, pairs = {}, warnings = {} }: StatusOverrides): MemberPlan {
  const targets = NAMES.filter((target) => target !== name).map((target): [string, PairPlan] => [
    target,
    { peers: twoPeers(name), problems: [], ...pairs[`${name}>${target}`] },
  ]);
  const isListed = !(name in exported) || exported[name] !== undefined;
  return {
    name,
    cluster: `n/${name}/kubeconfig`,
    exported: isListed ? { anchor: `${name}1`, leaders: [], skipped: [], ...exported[name] } : undefined,
    targets: new Map(isListed ? targets : []),
    warnings: warnings[name] ?? [],
  };
}

function twoPeers(source: string): ReadonlyMap<string, DesiredPeer> {
  const names = [`m--${source}--1`, `m--${source}--2`];
  return new Map(names.map((name) => [name, { name, publicKey: name as PublicKey, text: "{}" }]));
}

/** Formats a condition of the mesh or of one cluster as `True Reconciled: message`. */
export function conditionText(status: ClusterMeshStatus, type: string, cluster?: string): string | undefined {
  const owner = cluster === undefined ? status : status.clusters?.find(({ name }) => name === cluster);
  const found = owner?.conditions?.find((condition: Condition) => condition.type === type);
  return found && `${found.status} ${found.reason}: ${found.message}`;
}
