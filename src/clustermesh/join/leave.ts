/** Takes clusters out of a mesh, and with them everything that joining made. */

import {
  isNotFound,
  type KubeClient,
  KubeError,
  PEERS,
  type RawObject,
  StatusError,
} from "../../kube/index.ts";
import { type Clock, sleep } from "../../runtime/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { PEER_LABELS } from "../api/names.ts";
import type { ClusterId } from "../plan/index.ts";
import { idOfEntry, inventoryOf, inventoryPatch } from "../sync/inventory.ts";
import { accountObjects, type HubAccount, type Placed, secretAccess } from "./account.ts";
import { JoinError } from "./errors.ts";
import { clusterUid, isMesh, joinedBy, type Member, type MeshPlace, meshesOf, type Step } from "./members.ts";
import { isThere, placedText, remove } from "./placed.ts";
import { guardObjects } from "./policy.ts";
import { type JoinedSecret, joinedSecrets, secretName, secretOf, usedSecrets } from "./secrets.ts";
import { type Known, refuseWrongContext } from "./wrong-context.ts";

export interface LeaveInput extends MeshPlace {
  /** Those that leave; never the hub, which is out when nobody is left with it. */
  readonly leaving: readonly Member[];
  /** Names of those among them that do not exist any more: nothing is asked of them. @default none */
  readonly gone?: readonly string[] | undefined;
  readonly kiloNamespace: string;
  /** How long the controller has to remove the Peers, before they are removed here. */
  readonly patienceMs: number;
  readonly clock: Clock;
}

/** Removes one object. */
interface Removal extends Step {
  /** Whether there is anything to remove. */
  readonly isNeeded: (signal?: AbortSignal) => Promise<boolean>;
}

/**
 * Changes nothing. While the mesh is there, clusters that leave may be away; who they are is looked at before anything is removed there. What is gone
 * already is passed over when it is done. Without the mesh only what is there is named; no step: nothing is left of it.
 * @throws JoinError, KubeError; `NoSuchCluster`: the mesh has no cluster of that name, and none that is on its way out
 */
export async function planLeave(input: LeaveInput, signal?: AbortSignal): Promise<readonly Step[]> {
  const meshes = await meshesOf(input.hub, signal);
  const current = meshes.find((mesh) => isMesh(mesh, input));
  const by = await joinedBy(input, signal);
  const account: HubAccount = { mesh: input.name, namespace: input.kiloNamespace, joinedBy: by };
  const known = { ...input, current, secrets: await joinedSecrets(input, by, signal) };
  const secrets = new Map<Member, Placed>();
  for (const member of input.leaving) {
    const name = await secretToRemove(member, known, signal);
    if (current !== undefined) refuseStranger(member, name, current, known.secrets);
    secrets.set(member, secretOf(account, { name, namespace: input.namespace }));
  }
  const there = input.leaving.filter((member) => !isGone(member, input));
  const away = await lookAtContexts({ ...known, leaving: there }, signal);
  const names = new Set(input.leaving.map(({ name }) => name));
  const remaining = (current?.spec?.clusters ?? []).filter(({ name }) => !names.has(name));
  const isEnd = remaining.length < 2;

  const steps: Step[] = [];
  if (current !== undefined) {
    const patience = new Patience(input);
    const out = (current.spec?.clusters ?? []).filter(
      ({ name, local }) => names.has(name) || (isEnd && local),
    );
    steps.push(isEnd ? endStep(input) : shrinkStep(input, remaining, current), ...away);
    steps.push(...peersSteps({ ...input, leaving: there }, patience, current, isEnd ? [] : [...names]));
    steps.push(forgetStep(input, patience, new Set(out.map((entry) => idOfEntry(current, entry)))));
  }
  const removed = [...secrets].flatMap(([member, secret]) => memberSteps(member, input, account, secret));
  if (isEnd) removed.push(...removals(input.hub, guardOf(account)));
  removed.push(...removals(input.hub, [...secrets.values()]));
  for (const removal of removed) {
    if (current !== undefined || (await removal.isNeeded(signal))) steps.push(removal);
  }
  return steps;
}

/** Name of its Secret. Who was interrupted has no entry any more that tells it, and may have had another name: then the Secret says which cluster it is for. */
async function secretToRemove(
  member: Member,
  known: Known & LeaveInput,
  signal?: AbortSignal,
): Promise<string> {
  const { current, secrets } = known;
  const usual = secretName(known, member, current);
  if (current?.spec?.clusters.some(({ name }) => name === member.name)) return usual;
  const used = usedSecrets(current);
  const left = secrets.filter(({ name }) => !used.has(name));
  if (isGone(member, known) || left.length === 0 || left.some(({ name }) => name === usual)) return usual;
  const uid = await clusterUid(member, signal);
  return left.find((secret) => secret.uid === uid)?.name ?? usual;
}

/**
 * What a join made in a cluster is named after the mesh alone, so under a wrong name a cluster that stays would lose it. Who was interrupted goes on: the
 * Secrets on the hub are removed last.
 */
function refuseStranger(
  member: Member,
  secret: string,
  { metadata, spec }: ClusterMeshObject,
  secrets: readonly JoinedSecret[],
): void {
  const members = (spec?.clusters ?? []).filter(({ local }) => local !== true);
  const known = members.map(({ name }) => name);
  if (known.includes(member.name) || secrets.some(({ name }) => name === secret)) return;
  const mesh = `ClusterMesh ${metadata.namespace}/${metadata.name}`;
  const advice = `it joins ${known.join(", ")}; give the name as --context NAME=CONTEXT`;
  throw new JoinError("NoSuchCluster", `cannot leave: ${mesh} has no cluster ${member.name}; ${advice}`);
}

/** Refuses wrong contexts now. Resolves to steps that do so as soon as clusters that do not answer now are asked for anything. */
async function lookAtContexts(known: Known & LeaveInput, signal?: AbortSignal): Promise<readonly Step[]> {
  const steps: Step[] = [];
  for (const member of known.leaving) {
    try {
      await refuseWrongContext(member, known, signal);
    } catch (error) {
      if (!(error instanceof KubeError) || (error instanceof StatusError && error.status < 500)) throw error;
      const run = async (later?: AbortSignal) => {
        await refuseWrongContext(member, known, later);
        return undefined;
      };
      steps.push({
        text: `${member.name}: does not answer; see that it is the cluster that joined (or give --gone ${member.name})`,
        run,
      });
    }
  }
  return steps;
}

/** First what gives rights, last what limits them; all but the Secret. */
function memberSteps(member: Member, input: LeaveInput, account: HubAccount, secret: Placed): Removal[] {
  const onHub = secretAccess(account, secret, { namespace: "", name: "" });
  const ofMember = [...[...accountObjects(account)].reverse(), ...guardOf(account)];
  return [
    ...(isGone(member, input) ? [] : removals(member, ofMember)),
    ...removals(input.hub, [...onHub].reverse()),
  ];
}

function isGone({ name }: Member, { gone = [] }: LeaveInput): boolean {
  return gone.includes(name);
}

/** Names are all that counts here, and they hang on no user. */
function guardOf(account: HubAccount): readonly Placed[] {
  return [...guardObjects({ ...account, user: "" })].reverse();
}

function removals({ name, client }: Member, objects: readonly Placed[]): Removal[] {
  return objects.map((placed) => ({
    isNeeded: (signal) => isThere(client, placed, signal),
    text: `${name}: remove ${placedText(placed)}`,
    run: async (signal) => {
      const isRemoved = await remove(client, placed, signal).catch(goneWithItsKind);
      return isRemoved ? undefined : "it was not there, or not made by this hub's join";
    },
  }));
}

/** An API server without policies has none to remove. */
function goneWithItsKind(error: unknown): boolean {
  if (isNotFound(error)) return false;
  throw error;
}

function endStep({ hub, name, namespace }: LeaveInput): Step {
  return {
    text: `${hub.name}: remove ClusterMesh ${namespace}/${name}, in which fewer than two clusters would be left`,
    run: async (signal) => {
      await hub.client.delete(CLUSTER_MESHES, name, { namespace, signal }).catch(goneWithItsKind);
      return undefined;
    },
  };
}

function shrinkStep(
  { hub, name, namespace }: LeaveInput,
  clusters: NonNullable<ClusterMeshObject["spec"]>["clusters"],
  { metadata: { resourceVersion } }: ClusterMeshObject,
): Step {
  const names = clusters.map((entry) => entry.name).join(", ");
  return {
    text: `${hub.name}: ClusterMesh ${namespace}/${name} of ${names} only`,
    run: async (signal) => {
      const body = { metadata: { resourceVersion }, spec: { clusters } };
      await hub.client.patch(CLUSTER_MESHES, name, body, { kind: "merge", namespace, signal });
      return undefined;
    },
  };
}

/** How often is looked whether the controller is done. */
const LOOK_MS = 500;

/**
 * The controller removes its Peers by itself; where none runs, they are removed here. Those that carry another owner are of another hub, whose mesh
 * has the same name. @param sources whose Peers leave the hub; empty: all
 */
function peersSteps(
  input: LeaveInput,
  patience: Patience,
  mesh: ClusterMeshObject,
  sources: readonly string[],
): Step[] {
  const ofMesh = `${PEER_LABELS.mesh}=${input.name}`;
  const ofSources =
    sources.length === 0 ? ofMesh : `${ofMesh},${PEER_LABELS.source} in (${sources.join(",")})`;
  const places = [
    ...input.leaving.map((member) => [member, ofMesh] as const),
    [input.hub, ofSources] as const,
  ];
  return places.map(([{ name, client }, labelSelector]) => ({
    text: `${name}: no Peers with ${labelSelector}`,
    run: async (signal) => {
      const look = () => peersOf(client, labelSelector, mesh, signal);
      const left = await patience.until(look, signal);
      for (const { metadata } of left) {
        await client.delete(PEERS, metadata.name, { signal }).catch(goneWithItsKind);
      }
      return left.length === 0
        ? undefined
        : `no controller removed ${left.length}, so they were removed here`;
    },
  }));
}

/** One time limit for all clusters: a controller that does not run is waited for once. */
class Patience {
  readonly #clock: Clock;
  readonly #milliseconds: number;
  #endsAt: number | undefined;

  constructor({ clock, patienceMs }: LeaveInput) {
    this.#clock = clock;
    this.#milliseconds = patienceMs;
  }

  /** Looks until there is nothing left, or time is up; resolves to what is left. */
  async until<T>(look: () => Promise<readonly T[]>, signal?: AbortSignal): Promise<readonly T[]> {
    this.#endsAt ??= this.#clock.elapsed() + this.#milliseconds;
    for (;;) {
      const left = await look();
      if (left.length === 0 || this.#clock.elapsed() >= this.#endsAt) return left;
      await sleep(this.#clock, LOOK_MS, signal);
    }
  }
}

/** The clusters that stay hold Peers of those that leave, and only the hub's controller has their credentials. */
function leftInOthers({ name, leaving }: LeaveInput, { spec }: ClusterMeshObject): string {
  const gone = leaving.map((member) => member.name);
  const staying = (spec?.clusters ?? []).filter(
    (entry) => entry.local !== true && !gone.includes(entry.name),
  );
  if (staying.length === 0) return "";
  const selector = `${PEER_LABELS.mesh}=${name},${PEER_LABELS.source} in (${gone.join(",")})`;
  const names = staying.map((entry) => entry.name).join(", ");
  return `; ${names} still reach them until one runs, or until you run there: kubectl delete peers -l '${selector}'`;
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
 * The controller remembers which clusters may hold Peers, and looks there with the credentials that are removed next. Where none runs, it is made to
 * forget here: nothing of the mesh is left.
 */
function forgetStep(input: LeaveInput, patience: Patience, ids: ReadonlySet<ClusterId>): Step {
  const { hub, name, namespace } = input;
  return {
    text: `${hub.name}: the controller is done with ${input.leaving.map((member) => member.name).join(", ")}`,
    run: async (signal) => {
      const look = async () => {
        const mesh = await meshNow(input, signal);
        return mesh !== undefined && holds(mesh, ids) ? [mesh] : [];
      };
      const [mesh] = await patience.until(look, signal);
      if (mesh === undefined) return undefined;
      const others = [...inventoryOf(mesh).recorded].filter((id) => !ids.has(id));
      const options = { kind: "merge", namespace, signal } as const;
      await hub.client.patch(CLUSTER_MESHES, name, inventoryPatch(mesh, others), options);
      return `no controller said so, so it was made to forget them${leftInOthers(input, mesh)}`;
    },
  };
}

function holds(mesh: ClusterMeshObject, ids: ReadonlySet<ClusterId>): boolean {
  const remembered = [...inventoryOf(mesh).recorded];
  const isEnding = mesh.metadata.deletionTimestamp !== undefined;
  return remembered.some((id) => ids.has(id)) || (isEnding && remembered.every((id) => ids.has(id)));
}

async function meshNow(
  { hub, name, namespace }: LeaveInput,
  signal?: AbortSignal,
): Promise<ClusterMeshObject | undefined> {
  try {
    return await hub.client.get(CLUSTER_MESHES, name, { namespace, signal });
  } catch (error) {
    if (isNotFound(error)) return undefined;
    throw error;
  }
}
