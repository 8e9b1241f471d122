/**
 * Contexts that lead to another cluster than their name says. What a join makes in a cluster is named after the mesh alone, so under a wrong name another
 * member would lose its account, or get the kubeconfig of a third.
 */

import { projectNode } from "../../api/index.ts";
import { NODES } from "../../kube/index.ts";
import type { ClusterEntry, ClusterMeshObject } from "../api/mesh-object.ts";
import { canBe } from "../plan/index.ts";
import { JoinError } from "./errors.ts";
import { clusterUid, type Member, type MeshPlace } from "./members.ts";
import { type JoinedSecret, secretName } from "./secrets.ts";

export interface Known extends MeshPlace {
  readonly current: ClusterMeshObject | undefined;
  readonly secrets: readonly JoinedSecret[];
}

/** @throws JoinError when another member of the mesh is behind the context of one that joins; KubeError */
export async function refuseJoinedAlready(member: Member, known: Known, signal?: AbortSignal): Promise<void> {
  const other = memberWith(await clusterUid(member, signal), member, known);
  if (other === undefined) return;
  const advice = `give --context ${other}=CONTEXT, or let ${other} leave first`;
  throw new JoinError(
    "SameCluster",
    `cannot join ${member.name}: behind its context is ${other}, which has joined already; ${advice}`,
  );
}

/** Whether the cluster can be the one that an entry means, by its pods' networks. @throws KubeError */
export async function hasNetworksOf(
  member: Member,
  entry: ClusterEntry,
  signal?: AbortSignal,
): Promise<boolean> {
  return canBe(entry, await nodesOf(member, signal));
}

/** For a member whose networks stay as they are. @throws JoinError when the cluster has none of them; KubeError */
export async function refuseOtherNetworks(
  member: Member,
  entry: ClusterEntry,
  signal?: AbortSignal,
): Promise<void> {
  if (await hasNetworksOf(member, entry, signal)) return;
  const { name } = member;
  const known = `the ClusterMesh has ${entry.allowedNetworks.join(", ")} for it`;
  const advice = `give the context of ${name}, or where that has new networks, --pods ${name}=CIDR`;
  throw new JoinError(
    "WrongCluster",
    `cannot join ${name}: ${known}, and no node behind its context has a pod network in these; ${advice}`,
  );
}

/**
 * Refuses a context that leads to the hub, to another member, or to a cluster that never joined under this name. Who joined before the cluster was written down
 * is told from other members by its networks.
 * @throws JoinError, KubeError
 */
export async function refuseWrongContext(member: Member, known: Known, signal?: AbortSignal): Promise<void> {
  const { name } = member;
  const uid = await clusterUid(member, signal);
  const own = known.secrets.find((secret) => secret.name === secretName(known, member, known.current));
  if (own?.uid === uid) return;
  const isHub = uid === (await clusterUid(known.hub, signal));
  const other =
    (isHub ? known.hub.name : memberWith(uid, member, known)) ??
    (own?.uid === undefined ? await memberByNetworks(member, known, signal) : undefined);
  if (other === undefined && own?.uid === undefined) return;
  const found = other ?? `a cluster that never joined as ${name}`;
  const rebuilt = other === undefined ? `; if ${name} was built anew, join it again first` : "";
  throw new JoinError(
    "WrongCluster",
    `cannot leave: behind the context of ${name} is ${found}; give --context ${name}=CONTEXT with its own${rebuilt}`,
  );
}

/** Name of another member that joined as this cluster. */
function memberWith(uid: string, { name }: Member, { current, secrets }: Known): string | undefined {
  const names = new Set(secrets.flatMap((secret) => (secret.uid === uid ? secret.name : [])));
  const entries = (current?.spec?.clusters ?? []).filter((entry) => entry.name !== name);
  return entries.find(({ kubeconfigSecretRef: ref }) => ref !== undefined && names.has(ref.name))?.name;
}

/** Name of another member with the networks of this cluster, unless it can be the member itself. One without pod networks can be any. */
async function memberByNetworks(
  member: Member,
  { current }: Known,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const entries = current?.spec?.clusters ?? [];
  const nodes = await nodesOf(member, signal);
  const able = entries.filter((entry) => canBe(entry, nodes)).map(({ name }) => name);
  return able.length === entries.length || able.includes(member.name) ? undefined : able[0];
}

async function nodesOf({ client }: Member, signal?: AbortSignal) {
  return (await client.list(NODES, { signal })).items.map(projectNode(""));
}
