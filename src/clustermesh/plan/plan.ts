/** The entry points of the planner. */
import { compareBytes } from "../../mesh/index.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import { PlanCache } from "./cache.ts";
import { Memberships } from "./conflicts/memberships.ts";
import type { MeshId, MeshPlan, PlanInput } from "./model.ts";
import { findBlockedMeshes } from "./spec/overlap.ts";
import { compareByAge, parseMesh } from "./spec/parse.ts";
import { type SpecError, validateMesh } from "./spec/validate.ts";

export interface ClustersPlan {
  /** Sorted by ID. */
  readonly meshes: ReadonlyMap<MeshId, MeshPlan>;
  /** Only for the next call of `planClusters`, which updates it in place. */
  readonly cache?: PlanCache | undefined;
}

/**
 * Computes the desired Peers of all meshes.
 * @param previous Supplies the cache. The result is the same without it, but takes longer and shares no
 * objects with earlier plans.
 */
export function planClusters(input: PlanInput, previous?: ClustersPlan): ClustersPlan {
  const { clusters, holderOf } = input;
  const cache = previous?.cache ?? new PlanCache();
  const parsed = cache.parseMeshes(input.meshes.filter((mesh) => !isBeingDeleted(mesh)));
  parsed.sort((a, b) => compareByAge(a.settings, b.settings));
  const blocked = cache.blockedMeshes(parsed);
  const valid = parsed.filter(({ invalid }) => invalid === undefined);
  const active = valid.filter(({ settings }) => !blocked.has(settings.id));

  const mismatched = new Set(
    valid
      .flatMap(({ members }) => members)
      .filter((member) => {
        const view = clusters.get(member.cluster);
        return view !== undefined && cache.source(member).isMismatched(view);
      }),
  );
  const exports = new Map(
    active.flatMap(({ members, recordedRoles }) =>
      members.flatMap((member) => {
        const view = clusters.get(member.cluster);
        const roles = recordedRoles.get(member.name) ?? { leaders: [] };
        return view === undefined ? [] : [[member, cache.source(member).export(view, roles)] as const];
      }),
    ),
  );

  const targets = cache.summarizeTargets(clusters, cache.roamingKeys([...exports.values()]));
  const memberships = new Memberships(valid, blocked, mismatched);
  const conflictsByMember = cache.conflicts(
    [...exports].map(([member, exported]) => cache.source(member).claims(member, exported)),
    active.flatMap(({ members }) => members),
  );

  const plans = active.map(({ settings, members, confirmed }): [MeshId, MeshPlan] => {
    const summaries = members.map((each) => (mismatched.has(each) ? undefined : targets.get(each.cluster)));
    const memberPlans = members.map((member) => {
      const isMismatched = mismatched.has(member);
      // A confirmation refers to the entry's real cluster, not to the one that a wrong kubeconfig reaches.
      const isConfirmed = !isMismatched && confirmed.includes(member.name);
      const writers = memberships.writers(member, members, targets.get(member.cluster)?.nodeKeys, holderOf);
      const conflicts = conflictsByMember.get(member);
      return cache
        .source(member)
        .plan(
          exports.get(member),
          { isMismatched, isConfirmed },
          { members, summaries, writers },
          conflicts && { conflicts, memberships, holderOf },
        );
    });
    return [settings.id, { members: memberPlans }];
  });
  for (const [id, reason] of blocked) plans.push([id, { blocked: reason, members: [] }]);
  return { meshes: new Map(plans.sort(([a], [b]) => compareBytes(a, b))), cache };
}

export interface MeshReview {
  /** Each of these would block the mesh. */
  readonly errors: readonly SpecError[];
  readonly warnings: readonly string[];
}

/**
 * Checks one ClusterMesh for the admission webhook. Overlaps with other meshes are left to the status,
 * because which mesh is blocked depends on both.
 */
export function reviewMesh(object: ClusterMeshObject): MeshReview {
  const errors = validateMesh(object);
  if (errors.length > 0 || isBeingDeleted(object)) return { errors, warnings: [] };
  const mesh = parseMesh(object);
  const overlaps = [...findBlockedMeshes([mesh]).values()];
  return {
    errors: overlaps.map(({ message }) => ({ field: "spec.clusters", message })),
    warnings: mesh.members.flatMap(({ name, warnings }) =>
      warnings.map(({ message }) => `cluster ${name}: ${message}`),
    ),
  };
}

function isBeingDeleted({ metadata }: ClusterMeshObject): boolean {
  return metadata.deletionTimestamp !== undefined;
}
