/** A mesh of three clusters whose Peers all stand; each test says what is otherwise. */
import type { PublicKey } from "../../wireguard/index.ts";
import type { ClusterMeshObject, ClusterMeshStatus, Condition } from "../api/mesh-object.ts";
import type { ClusterExport, MemberPlan, MeshPlan, PairPlan, WantedPeer } from "../plan/model.ts";
import type { ClusterSight, PairWork, StatusInput } from "./input.ts";

/** 2026-12-01T00:00:00Z */
export const NOW = 1_796_083_200;

const NAMES = ["a", "b", "c"];

export interface Otherwise {
  readonly mesh?: Partial<ClusterMeshObject["metadata"]>;
  readonly status?: ClusterMeshStatus | undefined;
  readonly networks?: Readonly<Record<string, readonly string[]>>;
  readonly blocked?: MeshPlan["blocked"];
  readonly exported?: Readonly<Record<string, Partial<ClusterExport> | undefined>>;
  readonly warnings?: Readonly<Record<string, MemberPlan["warnings"]>>;
  readonly sights?: Readonly<Record<string, ClusterSight | undefined>>;
  /** By `source>target`. */
  readonly pairs?: Readonly<Record<string, Partial<PairPlan>>>;
  readonly work?: Readonly<Record<string, Partial<PairWork> | undefined>>;
  readonly now?: number;
}

export function statusInput(otherwise: Otherwise = {}): StatusInput {
  const { work = {}, sights = {}, now = NOW, blocked } = otherwise;
  const clusters = NAMES.map((name, index) => ({
    name,
    allowedNetworks: otherwise.networks?.[name] ?? [`10.${index}.0.0/16`],
  }));
  const metadata = { name: "m", namespace: "n", uid: "u", generation: 1, ...otherwise.mesh };
  return {
    mesh: { metadata, spec: { clusters }, status: otherwise.status },
    plan: { blocked, members: NAMES.map((name) => memberPlan(name, otherwise)) },
    sightOf: (name) => (name in sights ? sights[name] : { live: true, heardAt: now }),
    workOf: (source, target) => {
      const pair = `${source}>${target}`;
      if (pair in work && work[pair] === undefined) return undefined;
      return { standing: 2, wanted: 2, heldBack: 0, syncedAt: NOW - 100, conflicts: [], ...work[pair] };
    },
    now,
  };
}

function memberPlan(name: string, { exported = {}, pairs = {}, warnings = {} }: Otherwise): MemberPlan {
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

function twoPeers(source: string): ReadonlyMap<string, WantedPeer> {
  const names = [`m--${source}--1`, `m--${source}--2`];
  return new Map(names.map((name) => [name, { name, publicKey: name as PublicKey, text: "{}" }]));
}

/** `True Reconciled: message`, of the mesh or of one cluster. */
export function said(status: ClusterMeshStatus, type: string, cluster?: string): string | undefined {
  const owner = cluster === undefined ? status : status.clusters?.find(({ name }) => name === cluster);
  const found = owner?.conditions?.find((condition: Condition) => condition.type === type);
  return found && `${found.status} ${found.reason}: ${found.message}`;
}
