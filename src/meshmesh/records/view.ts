/** What the registry tells its controller: each cluster's admission, and the problems with their fixes. */
import type { ClusterRecord, Problem, PublicKey } from "../model/index.ts";
import { admissionOf, type Obstacle, obstacleOf } from "./admission.ts";
import type { Member, State } from "./state.ts";
import type { AdmissionPolicy, RegistryView } from "./types.ts";

export interface Observations {
  readonly own: PublicKey;
  readonly joining: boolean;
  /** Whether another live cluster publishes with this cluster's key. */
  readonly sharedIdentity: boolean;
  /** Keys that signed two different records with their latest version. */
  readonly conflicting: ReadonlySet<PublicKey>;
}

const compare = (a: string, b: string) => (a < b ? -1 : Number(a > b));

export function viewOf(state: State, policy: AdmissionPolicy, seen: Observations): RegistryView {
  const own = state.members.get(seen.own);
  const others = [...state.members.values()].filter((member) => member !== own);
  const clusters = others
    .map((member) => {
      const { record } = member.accepted ?? member.latest;
      const evictedBy = state.evictions.get(record.key)?.by;
      return { record, admission: admissionOf(state, policy, member), ...(evictedBy && { evictedBy }) };
    })
    .sort((a, b) => compare(a.record.name, b.record.name) || compare(a.record.key, b.record.key));
  const accepted = clusters.filter(({ admission }) => admission === "accepted").map(({ record }) => record);
  const inUse = new Set(accepted.map(({ name }) => name));
  const retired = new Set(others.flatMap(({ formerName }) => formerName ?? []));

  const evictedBy = state.evictions.get(seen.own)?.by;
  const admission = evictedBy ? "evicted" : own && admissionOf(state, policy, own);
  const problems = [
    ...identityProblems(state, seen),
    ...[...state.members.values()].flatMap((member) => {
      const obstacle = obstacleOf(state, policy, member);
      return (obstacle && admissionProblem(member, obstacle, seen.own)) ?? [];
    }),
    ...(own?.accepted ? accepted.flatMap((other) => [...differences(own.latest.record, other)]) : []),
  ];
  return {
    own: admission === undefined || (admission === "blocked" && seen.joining) ? "joining" : admission,
    clusters,
    retired: [...retired].filter((name) => !inUse.has(name)).sort(),
    problems,
  };
}

const NEW_IDENTITY =
  'store a new key in the Secret meshmesh-identity (see "Replace the identity" in docs/clusters/meshmesh-operation.md)';

function* identityProblems(state: State, seen: Observations): Iterable<Problem> {
  const eviction = state.evictions.get(seen.own);
  if (eviction) {
    const message = `this cluster was evicted by ${eviction.by}`;
    yield { code: "evicted", severity: "error", message, fix: `To join again, ${NEW_IDENTITY}.` };
  }
  if (seen.sharedIdentity) {
    yield {
      code: "duplicate-identity",
      severity: "error",
      message: "another running cluster publishes records with this cluster's key",
      fix: `In the copy, ${NEW_IDENTITY}. Then restart the pod of the original.`,
    };
  }
  for (const key of seen.conflicting) {
    const record = state.members.get(key)?.latest.record;
    if (record === undefined || state.evictions.has(key)) continue;
    yield {
      code: "conflicting-records",
      severity: "warning",
      cluster: record.name,
      message: `${record.name} signed two different records with version ${record.version}`,
      fix: "This clears with its next record. If it stays or returns, check whether its key was copied.",
    };
  }
}

function admissionProblem(member: Member, obstacle: Obstacle, own: PublicKey): Problem | undefined {
  const { record } = member.latest;
  const explanation = explain(record, obstacle, own);
  if (explanation === undefined) return undefined;
  const [reason, fix] = explanation;
  const isOwn = record.key === own;
  const { name } = (member.accepted ?? member.latest).record;
  const subject = isOwn ? "this cluster" : `${name} (key ${record.key.slice(0, 8)})`;
  const outcome = member.accepted
    ? `the previous record of ${subject} stays in use`
    : `${subject} is not admitted`;
  const rival = "other" in obstacle && obstacle.other.key !== own ? obstacle.other.name : undefined;
  const cluster = isOwn ? rival : name;
  return {
    code: obstacle.code === "reserved-id" ? "duplicate-id" : obstacle.code,
    // A stranger that the allow-list keeps out is not a fault of the mesh.
    severity: obstacle.code === "not-allowed" && !isOwn && !member.accepted ? "warning" : "error",
    ...(cluster && { cluster }),
    message: `${outcome}: ${reason}`,
    fix,
  };
}

function explain(record: ClusterRecord, obstacle: Obstacle, own: PublicKey): [string, string] | undefined {
  const nameOf = (other: ClusterRecord) => (other.key === own ? "this cluster" : other.name);
  const orEvict = ({ key, name }: ClusterRecord) =>
    key === own
      ? ""
      : ` If the earlier cluster is gone, run in an accepted one: kgctl meshmesh evict ${name} --key=${key}`;
  switch (obstacle.code) {
    case "left":
    case "evicted":
    // The controller reports what is wrong with the list.
    case "no-allow-list":
      return undefined;
    case "not-allowed": {
      const { listed } = obstacle;
      const id = listed?.id === undefined ? "" : ` with ID ${listed.id}`;
      return [
        listed ? `the allow-list has its key as ${listed.name}${id}` : "its key is not in the allow-list",
        "To admit it, run `kgctl meshmesh status --allow-list-entry` there and put the output in every " +
          "cluster's allow-list.",
      ];
    }
    case "reserved-id":
      return [
        `the allow-list gives the ID ${record.id} to ${obstacle.listed.name}`,
        `Change cluster.id in ${record.name}, or correct the allow-list.`,
      ];
    case "duplicate-name":
      return [
        `its name belongs to ${obstacle.other.key === own ? "this cluster" : `the key ${obstacle.other.key}`}`,
        `Change cluster.name in the newcomer.${orEvict(obstacle.other)}`,
      ];
    case "duplicate-id":
      return [
        `its ID ${record.id} belongs to ${nameOf(obstacle.other)}`,
        `Change cluster.id in ${record.name}.${orEvict(obstacle.other)}`,
      ];
    case "overlapping-pod-cidrs":
      return [
        `its pod range ${obstacle.ranges[0]} overlaps ${obstacle.ranges[1]} of ${nameOf(obstacle.other)}`,
        `Give ${record.name} other pod ranges, or set --pod-cidrs if it uses only a part of them.`,
      ];
    case "max-clusters-mismatch":
      return [
        `its max-connected-clusters is ${record.maxClusters}, and that of ${nameOf(obstacle.other)} is ${obstacle.other.maxClusters}`,
        `Install Cilium in ${record.name} with clustermesh.maxConnectedClusters=${obstacle.other.maxClusters}.`,
      ];
    case "name-or-id-changed":
      return [
        `it changed from ${obstacle.other.name} with ID ${obstacle.other.id} to ${record.name} with ID ${record.id}`,
        "Undo the change, or confirm it in that cluster with `kgctl meshmesh leave` and then " +
          "`kgctl meshmesh leave --undo`.",
      ];
    case "state-full":
      return ["there is no room to store the record", "Evict clusters that no longer exist."];
  }
}

function* differences(own: ClusterRecord, other: ClusterRecord): Iterable<Problem> {
  const about = { severity: "warning", cluster: other.name } as const;
  const differing = Object.entries(other.settings)
    .filter(([key, value]) => Object.hasOwn(own.settings, key) && own.settings[key] !== value)
    .map(([key, value]) => `${key} is "${value}" there and "${own.settings[key]}" here`);
  if (differing.length > 0) {
    const message = `Cilium's settings differ in ${other.name}: ${differing.join("; ")}`;
    yield { code: "settings-differ", ...about, message, fix: "Use the same values in all clusters." };
  }
  if (Math.abs(minorOf(own) - minorOf(other)) > 1) {
    yield {
      code: "version-skew",
      ...about,
      message: `${other.name} runs Cilium ${other.ciliumVersion}, and this cluster runs ${own.ciliumVersion}`,
      fix: "Upgrade the older cluster. Cilium supports a difference of one minor version.",
    };
  }
}

/** NaN if the version is unknown. */
function minorOf({ ciliumVersion = "" }: ClusterRecord): number {
  const match = /^v?(\d+)\.(\d+)/.exec(ciliumVersion);
  return Number(match?.[1]) * 1000 + Number(match?.[2]);
}
