/**
 * Detects kubeconfig contexts that lead to another cluster than their name says. The objects in a member
 * cluster are named after the mesh only, so a mix-up would delete another member's account or store the wrong
 * kubeconfig.
 */

import { projectNode } from "../../api/index.ts";
import { NODES } from "../../kube/index.ts";
import { shellQuote } from "../../text/index.ts";
import type { ClusterEntry } from "../api/types.ts";
import { mayMatchEntry } from "../plan/index.ts";
import { type ClusterContext, clusterUid, JoinError } from "./members.ts";
import { type MeshState, secretName } from "./secrets.ts";

/** @throws JoinError if the context leads to another member of the mesh, or KubeError */
export async function assertNotJoinedUnderOtherName(
  member: ClusterContext,
  state: MeshState,
  signal?: AbortSignal,
): Promise<void> {
  const other = memberWithUid(await clusterUid(member, signal), member, state);
  if (other === undefined) return;
  const advice = `give --context ${shellQuote(other)}=CONTEXT, or let ${other} leave first`;
  throw new JoinError(
    "SameCluster",
    `cannot join ${member.name}: its context leads to ${other}, which has already joined; ${advice}`,
  );
}

/** Whether the cluster's pod CIDRs fit the entry. @throws KubeError */
export async function hasNetworksOf(
  member: ClusterContext,
  entry: ClusterEntry,
  signal?: AbortSignal,
): Promise<boolean> {
  return mayMatchEntry(entry, await listNodes(member, signal));
}

/** Checks a member whose networks are kept. @throws JoinError if its pod CIDRs do not fit, or KubeError */
export async function assertHasNetworksOf(
  member: ClusterContext,
  entry: ClusterEntry,
  signal?: AbortSignal,
): Promise<void> {
  if (await hasNetworksOf(member, entry, signal)) return;
  const { name } = member;
  const state = `the ClusterMesh has ${entry.allowedNetworks.join(", ")} for it`;
  const advice = `give the context of ${name}, or --pods ${name}=CIDR if its networks have changed`;
  throw new JoinError(
    "WrongCluster",
    `cannot join ${name}: ${state}, but no node in its context has a pod CIDR within these; ${advice}`,
  );
}

/**
 * Rejects a context that leads to the hub, to another member, or to a cluster that never joined under this
 * name. A member without a recorded UID is identified by its networks.
 *
 * @throws JoinError, KubeError
 */
export async function assertRightContext(
  member: ClusterContext,
  state: MeshState,
  signal?: AbortSignal,
): Promise<void> {
  const { name } = member;
  const uid = await clusterUid(member, signal);
  const own = state.secrets.find((secret) => secret.name === secretName(state, member, state.current));
  if (own?.uid === uid) return;
  const isHub = uid === (await clusterUid(state.hub, signal));
  const other =
    (isHub ? state.hub.name : memberWithUid(uid, member, state)) ??
    (own?.uid === undefined ? await memberByNetworks(member, state, signal) : undefined);
  if (other === undefined && own?.uid === undefined) return;
  const found = other ?? `a cluster that never joined as ${name}`;
  const rebuilt = other === undefined ? `; if ${name} was rebuilt, join it again first` : "";
  throw new JoinError(
    "WrongCluster",
    `cannot leave: the context of ${name} leads to ${found}; give the right one as --context ${name}=CONTEXT${rebuilt}`,
  );
}

/** The name of another member that joined with this cluster UID. */
function memberWithUid(
  uid: string,
  { name }: ClusterContext,
  { current, secrets }: MeshState,
): string | undefined {
  const names = new Set(secrets.flatMap((secret) => (secret.uid === uid ? secret.name : [])));
  const entries = (current?.spec?.clusters ?? []).filter((entry) => entry.name !== name);
  return entries.find(({ kubeconfigSecretRef: ref }) => ref !== undefined && names.has(ref.name))?.name;
}

/**
 * The name of another member whose networks fit this cluster. Undefined if the member's own fit too, or if
 * the cluster has no pod CIDRs, which fits every entry.
 */
async function memberByNetworks(
  member: ClusterContext,
  { current }: MeshState,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const entries = current?.spec?.clusters ?? [];
  const nodes = await listNodes(member, signal);
  const candidates = entries.filter((entry) => mayMatchEntry(entry, nodes)).map(({ name }) => name);
  return candidates.length === entries.length || candidates.includes(member.name) ? undefined : candidates[0];
}

async function listNodes({ client }: ClusterContext, signal?: AbortSignal) {
  return (await client.list(NODES, { signal })).items.map(projectNode(""));
}
