/** From the plan, and from what stands, to what each cluster shall hold for each member of each mesh. */
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import {
  type ClusterId,
  type ClustersPlan,
  canBe,
  type MemberPlan,
  meshIdOf,
  NOTHING_AT_ALL,
  strayFinder,
  wishOf,
} from "../plan/index.ts";
import { idOfEntry, ledgerOf } from "./ledger.ts";
import type { MemberCluster } from "./member-cluster.ts";
import type { Owners } from "./owners.ts";
import type { PairOrder } from "./pair.ts";

export interface OrdersInput {
  readonly meshes: readonly ClusterMeshObject[];
  readonly owners: Owners;
  readonly plan: ClustersPlan;
  readonly clusters: ReadonlyMap<ClusterId, MemberCluster>;
  /** See `Clusters`. */
  readonly standing: object;
}

export interface PlacedOrder {
  /** Names the pair. No part of it holds a blank. */
  readonly key: string;
  readonly target: MemberCluster;
  readonly order: PairOrder;
}

function place(owners: Owners, target: MemberCluster, order: Omit<PairOrder, "adopts">): PlacedOrder {
  const { mesh, source } = order;
  const adopts = owners.ownerOf({ mesh: mesh.name, source }, target.id) === mesh.uid;
  return { key: `${mesh.uid} ${source} ${target.id}`, target, order: { ...order, adopts } };
}

/**
 * In groups. Whose member, plan and clusters stayed as they were has the same list as last time, as most have: nobody need look into it. A mesh that is
 * blocked has none: what stands is left as it is.
 */
export function ordersOf(input: OrdersInput): readonly (readonly PlacedOrder[])[] {
  const groups = input.meshes.flatMap((mesh) => {
    if (mesh.metadata.deletionTimestamp !== undefined) return [strays(mesh, input)];
    const plan = input.plan.meshes.get(meshIdOf(mesh));
    if (!ledgerOf(mesh).isRegistered || plan?.blocked !== undefined) return [];
    return [...planned(mesh, plan?.members ?? [], input), strays(mesh, input)];
  });
  return [...groups, leftBehind(input)].filter(({ length }) => length > 0);
}

const KEPT = new WeakMap<
  MemberPlan,
  Pick<OrdersInput, "owners" | "standing"> & { readonly placed: readonly PlacedOrder[] }
>();

/** What is wanted, by source. */
function planned(
  mesh: ClusterMeshObject,
  members: readonly MemberPlan[],
  { owners, clusters, standing }: OrdersInput,
): (readonly PlacedOrder[])[] {
  const idOf = new Map(members.map(({ name, cluster }) => [name, cluster]));
  return members.map((member) => {
    const kept = KEPT.get(member);
    if (kept?.owners === owners && kept.standing === standing) return kept.placed;
    const { name: source, cluster, targets } = member;
    const from = clusters.get(cluster);
    const placed = [...targets].flatMap(([name, pair]) => {
      const target = clusters.get(idOf.get(name) ?? "");
      const order = { mesh: nameOf(mesh), source, from, ...wishOf(member, pair) };
      return target === undefined ? [] : place(owners, target, order);
    });
    KEPT.set(member, { owners, standing, placed });
    return placed;
  });
}

/** Peers of the mesh where none of that source belong any more: an entry is gone, or the whole mesh. Nothing holds them back. */
function strays(mesh: ClusterMeshObject, input: OrdersInput): PlacedOrder[] {
  const isStray = strayFinder(mesh, input.plan.meshes.get(meshIdOf(mesh)));
  return [...ledgerOf(mesh).holders].flatMap((id) => {
    const target = input.clusters.get(id);
    if (target?.peers === undefined) return [];
    const own = entryOf(target, mesh)?.name;
    const strange = [...target.peers.groups()].filter((group) => {
      return isStray(group, own) && input.owners.ownerOf(group, id) === mesh.metadata.uid;
    });
    if (strange.length === 0 || !mayClear(target, mesh, input)) return [];
    return strange.map(({ source = "" }) => {
      return place(input.owners, target, { mesh: nameOf(mesh), source, from: undefined, ...NOTHING_AT_ALL });
    });
  });
}

/** Peers of meshes that were deleted while this cluster was away: they would be in the way of a new mesh for ever. */
function leftBehind({ owners, clusters }: OrdersInput): PlacedOrder[] {
  if (!owners.hasGone) return [];
  return [...clusters.values()].flatMap((target) =>
    [...(target.peers?.groups() ?? [])].flatMap(({ mesh, source = "", owner }) => {
      if (!owners.isGone(owner)) return [];
      const order = { mesh: { name: mesh, uid: owner }, source, from: undefined, ...NOTHING_AT_ALL };
      return [place(owners, target, order)];
    }),
  );
}

/** Its entry, unless the mesh is being deleted. */
function entryOf(target: MemberCluster, mesh: ClusterMeshObject): ClusterEntry | undefined {
  if (mesh.metadata.deletionTimestamp !== undefined) return undefined;
  return ledgerOf(mesh).entries.get(target.id);
}

/** Whether it is known that what does not belong into this cluster may go: a Secret with a wrong kubeconfig must not cost another cluster its Peers. */
function mayClear(target: MemberCluster, mesh: ClusterMeshObject, { plan, clusters }: OrdersInput): boolean {
  if (mesh.metadata.deletionTimestamp !== undefined) return true;
  const entry = entryOf(target, mesh);
  if (entry === undefined) return standsIn(target, mesh, clusters) === false;
  const member = plan.meshes.get(meshIdOf(mesh))?.members.find(({ name }) => name === entry.name);
  return member?.exported !== undefined && member.deserted === undefined;
}

/**
 * Whether a cluster is still a member, under another Secret: then it is kept by way of that one. Undefined while that cannot be told: a cluster that
 * was never reached could be any with its networks, and a new kubeconfig with a mistake in it must not cost the old one's Peers.
 */
export function standsIn(
  cluster: MemberCluster,
  mesh: ClusterMeshObject,
  clusters: OrdersInput["clusters"],
): boolean | undefined {
  const answers = (mesh.spec?.clusters ?? []).map((entry) => {
    const member = clusters.get(idOfEntry(mesh, entry));
    const isOther = cluster.nodes !== undefined && !canBe(entry, cluster.nodes);
    return member?.isSame(cluster) ?? (isOther ? false : undefined);
  });
  if (answers.includes(true)) return true;
  return answers.includes(undefined) ? undefined : false;
}

function nameOf({ metadata }: ClusterMeshObject): PairOrder["mesh"] {
  return { name: metadata.name, uid: metadata.uid ?? "" };
}
