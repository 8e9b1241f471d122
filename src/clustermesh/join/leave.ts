/** Plans the steps that take clusters out of a mesh and remove everything that joining created. */

import {
  ignoreNotFound,
  type KubeClient,
  KubeError,
  PEERS,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import type { Clock } from "../../runtime/index.ts";
import { shellQuote } from "../../text/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import { PEER_LABELS } from "../api/names.ts";
import type { ClusterMeshObject } from "../api/types.ts";
import type { ClusterId } from "../plan/index.ts";
import { SERVICE_LABELS } from "../services/api/names.ts";
import { idOfEntry, inventoryOf, inventoryPatch } from "../sync/inventory.ts";
import { accountObjects, type HubAccount, type ManagedObject, secretAccess } from "./account.ts";
import { admissionPolicyObjects } from "./admission-policies.ts";
import { assertRightContext } from "./context-checks.ts";
import { dnsUndoSteps } from "./coredns-edit.ts";
import {
  type ClusterContext,
  clusterUid,
  JoinError,
  type MembershipStep,
  type MeshRef,
  patchMeshSpec,
  retryConflicts,
} from "./members.ts";
import { kubeconfigSecret, type MeshState, readMeshState, secretName, usedSecrets } from "./secrets.ts";
import { hasServicesGrant, importsRemovalStep, serviceRevocations } from "./service-removal.ts";
import { Deadline, type Removal, removals } from "./steps.ts";

export interface LeaveInput extends MeshRef {
  /** Never includes the hub, which leaves when the mesh is deleted. */
  readonly leaving: readonly ClusterContext[];
  /** The names of leaving clusters that no longer exist. They are not contacted. */
  readonly gone?: readonly string[] | undefined;
  readonly kiloNamespace: string;
  /** How long to wait for the controller to remove the Peers and imports, before deleting them directly. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  /** Plans the last steps, if the hub is left without a ClusterMesh. */
  readonly controllerRemoval?: (() => Promise<readonly MembershipStep[]>) | undefined;
}

/**
 * Changes nothing. While the mesh exists, a leaving cluster may be unreachable; a step then verifies its
 * identity before anything is removed there. Without the mesh, only objects that still exist get a step.
 *
 * @throws JoinError, KubeError
 */
export async function planLeave(input: LeaveInput, signal?: AbortSignal): Promise<readonly MembershipStep[]> {
  const state = { ...input, ...(await readMeshState(input, signal)) };
  const { current, account } = state;
  const secrets = new Map<ClusterContext, ManagedObject>();
  for (const member of input.leaving) {
    const name = await secretToRemove(member, state, signal);
    assertKnownMember(member, name, state);
    secrets.set(member, kubeconfigSecret(account, { name, namespace: input.namespace }));
  }
  const existing = input.leaving.filter((member) => !isGone(member, input));
  const deferredChecks = await verifyContexts({ ...state, leaving: existing }, signal);
  const names = new Set(input.leaving.map(({ name }) => name));
  const remaining = (current?.spec?.clusters ?? []).filter(({ name }) => !names.has(name));
  const deletesMesh = remaining.length < 2;

  const deadline = new Deadline(input);
  const sharing: ClusterContext[] = [];
  for (const member of deletesMesh ? [...existing, input.hub] : existing) {
    const shares = deferredChecks.has(member)
      ? current?.spec?.services !== undefined
      : current?.spec?.services?.enabled || (await hasServicesGrant(member, account, signal));
    if (shares) sharing.push(member);
  }
  const imports = sharing.map((member) => importsRemovalStep(member, account, deadline));
  if (!deletesMesh && current?.spec?.services?.enabled)
    imports.push(importsRemovalStep(input.hub, account, deadline, [...names]));

  const steps: MembershipStep[] = [];
  if (current === undefined) steps.push(...imports);
  else {
    const out = (current.spec?.clusters ?? []).filter(
      ({ name, local }) => names.has(name) || (deletesMesh && local),
    );
    steps.push(
      deletesMesh ? deleteMeshStep(input) : removeEntriesStep(input, remaining, current),
      ...deferredChecks.values(),
    );
    steps.push(
      ...peersSteps({ ...input, leaving: existing }, deadline, current, deletesMesh ? [] : [...names]),
    );
    steps.push(
      ...imports,
      releaseStep(input, deadline, new Set(out.map((entry) => idOfEntry(current, entry)))),
    );
  }
  const undoDns = (member: ClusterContext) =>
    deferredChecks.has(member) ? deferredDnsUndo(member) : dnsUndoSteps(member, signal);
  steps.push(...(await Promise.all(sharing.map(undoDns))).flat());
  const removed = [
    ...sharing.flatMap((member) => serviceRevocations(member, account)),
    ...[...secrets].flatMap(([member, secret]) => memberSteps(member, input, account, secret)),
  ];
  if (deletesMesh) removed.push(...removals(input.hub, policiesOf(account)));
  removed.push(...removals(input.hub, [...secrets.values()]));
  steps.push(...(current === undefined ? await stillNeeded(removed, signal) : removed));
  const isLast = deletesMesh && state.meshes.every((mesh) => mesh === current);
  if (isLast) steps.push(...((await input.controllerRemoval?.()) ?? []));
  return steps;
}

async function deferredDnsUndo(member: ClusterContext): Promise<MembershipStep> {
  return {
    text: `${member.name}: undo the change to CoreDNS, if join has made one`,
    run: async (signal) => {
      const notes = [];
      for (const step of await dnsUndoSteps(member, signal)) notes.push(await step.run(signal));
      return notes.join("; ") || undefined;
    },
  };
}

async function stillNeeded(all: readonly Removal[], signal?: AbortSignal): Promise<Removal[]> {
  const needed = await Promise.all(all.map((removal) => removal.isNeeded(signal)));
  return all.filter((_, index) => needed[index]);
}

/**
 * After an interrupted leave, the entry is gone, and it may have been renamed since the join. The Secret is
 * then found by its cluster UID.
 */
async function secretToRemove(
  member: ClusterContext,
  state: MeshState & LeaveInput,
  signal?: AbortSignal,
): Promise<string> {
  const { current, secrets } = state;
  const usual = secretName(state, member, current);
  if (current?.spec?.clusters.some(({ name }) => name === member.name)) return usual;
  const used = usedSecrets(current);
  const leftover = secrets.filter(({ name }) => !used.has(name));
  if (isGone(member, state) || leftover.length === 0 || leftover.some(({ name }) => name === usual))
    return usual;
  const uid = await clusterUid(member, signal);
  return leftover.find((secret) => secret.uid === uid)?.name ?? usual;
}

/**
 * The objects in a member cluster are named after the mesh only, so a wrong name could strip a cluster that
 * stays. An interrupted leave is recognised by its Secret, which is removed last.
 */
function assertKnownMember(member: ClusterContext, secret: string, { current, secrets }: MeshState): void {
  if (current === undefined) return;
  const { metadata, spec } = current;
  const members = (spec?.clusters ?? []).filter(({ local }) => local !== true);
  const names = members.map(({ name }) => name);
  if (names.includes(member.name) || secrets.some(({ name }) => name === secret)) return;
  const mesh = `ClusterMesh ${metadata.namespace}/${metadata.name}`;
  const advice = `its members are ${names.join(", ")}; give the name as --context NAME=CONTEXT`;
  throw new JoinError("NoSuchCluster", `cannot leave: ${mesh} has no cluster ${member.name}; ${advice}`);
}

/** Verifies the contexts of reachable clusters now, and returns steps that verify the others later. */
async function verifyContexts(
  state: MeshState & LeaveInput,
  signal?: AbortSignal,
): Promise<ReadonlyMap<ClusterContext, MembershipStep>> {
  const steps = new Map<ClusterContext, MembershipStep>();
  for (const member of state.leaving) {
    try {
      await assertRightContext(member, state, signal);
    } catch (error) {
      if (!(error instanceof KubeError) || (error instanceof StatusError && error.status < 500)) throw error;
      const run = async (later?: AbortSignal) => {
        await assertRightContext(member, state, later);
        return undefined;
      };
      steps.set(member, {
        text: `${member.name}: unreachable; verify that it is the cluster that joined (or give --gone ${member.name})`,
        run,
      });
    }
  }
  return steps;
}

/** Removes permissions before the policies that restrict them. The Secret is not included. */
function memberSteps(
  member: ClusterContext,
  input: LeaveInput,
  account: HubAccount,
  secret: ManagedObject,
): Removal[] {
  const onHub = secretAccess(account, secret, { namespace: "", name: "" });
  const ofMember = [...[...accountObjects(account)].reverse(), ...policiesOf(account)];
  return [
    ...(isGone(member, input) ? [] : removals(member, ofMember)),
    ...removals(input.hub, [...onHub].reverse()),
  ];
}

function isGone({ name }: ClusterContext, { gone = [] }: LeaveInput): boolean {
  return gone.includes(name);
}

/** In removal order. Only the names matter, and they do not depend on the user. */
function policiesOf(account: HubAccount): readonly ManagedObject[] {
  return [...admissionPolicyObjects({ ...account, user: "" })].reverse();
}

function deleteMeshStep({ hub, name, namespace }: LeaveInput): MembershipStep {
  return {
    text: `${hub.name}: remove ClusterMesh ${namespace}/${name}, because fewer than two clusters would remain`,
    run: async (signal) => {
      await hub.client.delete(CLUSTER_MESHES, name, { namespace, signal }).catch(ignoreNotFound);
      return undefined;
    },
  };
}

function removeEntriesStep(
  input: LeaveInput,
  clusters: NonNullable<ClusterMeshObject["spec"]>["clusters"],
  current: ClusterMeshObject,
): MembershipStep {
  const { hub, name, namespace } = input;
  const names = clusters.map((entry) => entry.name).join(", ");
  return {
    text: `${hub.name}: ClusterMesh ${namespace}/${name} of ${names} only`,
    run: async (signal) => {
      await patchMeshSpec(input, current, { clusters }, signal);
      return undefined;
    },
  };
}

/**
 * Waits for the controller to remove the Peers, and deletes those that remain. Peers with another owner label
 * belong to a mesh of the same name on another hub.
 *
 * @param sources the entries whose Peers are removed from the hub, or none for all
 */
function peersSteps(
  input: LeaveInput,
  deadline: Deadline,
  mesh: ClusterMeshObject,
  sources: readonly string[],
): MembershipStep[] {
  const ofMesh = `${PEER_LABELS.mesh}=${input.name}`;
  const ofSources =
    sources.length === 0 ? ofMesh : `${ofMesh},${PEER_LABELS.source} in (${sources.join(",")})`;
  const selections = [
    ...input.leaving.map((member) => [member, ofMesh] as const),
    [input.hub, ofSources] as const,
  ];
  return selections.map(([{ name, client }, labelSelector]) => ({
    text: `${name}: remove Peers with ${labelSelector}`,
    run: async (signal) => {
      const poll = () => peersOf(client, labelSelector, mesh, signal);
      const leftover = await deadline.waitUntilEmpty(poll, signal);
      for (const { metadata } of leftover) {
        await client.delete(PEERS, metadata.name, { signal }).catch(ignoreNotFound);
      }
      return leftover.length === 0
        ? undefined
        : `no controller removed them in time, so kgctl deleted ${leftover.length}`;
    },
  }));
}

/** The remaining members still hold Peers of the leaving ones, and only the controller can reach them. */
function remainingPeersAdvice({ name, leaving }: LeaveInput, { spec }: ClusterMeshObject): string {
  const gone = leaving.map((member) => member.name);
  const staying = (spec?.clusters ?? []).filter(
    (entry) => entry.local !== true && !gone.includes(entry.name),
  );
  if (staying.length === 0) return "";
  const selector = `${PEER_LABELS.mesh}=${name},${PEER_LABELS.source} in (${gone.join(",")})`;
  const imported = `${SERVICE_LABELS.mesh}=${name},${SERVICE_LABELS.sourceCluster} in (${gone.join(",")})`;
  const slices = ` && kubectl delete endpointslices -A -l ${shellQuote(imported)}`;
  const names = staying.map((entry) => entry.name).join(", ");
  return `; their Peers remain in ${names} until a controller runs, or until you run there: kubectl delete peers -l ${shellQuote(selector)}${spec?.services?.enabled ? slices : ""}`;
}

async function peersOf(
  client: KubeClient,
  labelSelector: string,
  { metadata: { uid } }: ClusterMeshObject,
  signal?: AbortSignal,
): Promise<readonly RawObject[]> {
  const { items } = await client.list(PEERS, { labelSelector, signal });
  return items.filter(({ metadata }) => [undefined, uid].includes(metadata.labels?.[PEER_LABELS.owner]));
}

/**
 * Waits until the controller has dropped the clusters from the mesh's inventory, because it needs the
 * credentials that are removed next. If it does not, the inventory is patched here.
 */
function releaseStep(input: LeaveInput, deadline: Deadline, ids: ReadonlySet<ClusterId>): MembershipStep {
  const { hub, name, namespace } = input;
  return {
    text: `${hub.name}: wait for the controller to release ${input.leaving.map(({ name }) => name).join(", ")}`,
    run: async (signal) => {
      const poll = async () => {
        const mesh = await hub.client.get(CLUSTER_MESHES, name, { namespace, signal }).catch(ignoreNotFound);
        return mesh !== undefined && isInInventory(mesh, ids) ? [mesh] : [];
      };
      return retryConflicts(async () => {
        const [mesh] = await deadline.waitUntilEmpty(poll, signal);
        if (mesh === undefined) return undefined;
        const others = [...inventoryOf(mesh).recorded].filter((id) => !ids.has(id));
        const options = { kind: "merge", namespace, signal } as const;
        await hub.client.patch(CLUSTER_MESHES, name, inventoryPatch(mesh, others), options);
        return `no controller did so in time, so kgctl released them${remainingPeersAdvice(input, mesh)}`;
      });
    },
  };
}

function isInInventory(mesh: ClusterMeshObject, ids: ReadonlySet<ClusterId>): boolean {
  const recorded = [...inventoryOf(mesh).recorded];
  const isDeleting = mesh.metadata.deletionTimestamp !== undefined;
  return recorded.some((id) => ids.has(id)) || (isDeleting && recorded.every((id) => ids.has(id)));
}
