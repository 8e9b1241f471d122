/** Makes clusters members of a mesh: an account with a guard in each, its kubeconfig on the hub, and the ClusterMesh itself. */
import { isNotFound, StatusError } from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import type { ClusterMeshObject } from "../api/mesh-object.ts";
import { CLUSTER_UID, REJOIN } from "../api/names.ts";
import { accountKubeconfig, TOKEN_SECONDS } from "../sources/kubernetes/credentials.ts";
import {
  accountName,
  accountObjects,
  type ControllerAccount,
  type HubAccount,
  type Placed,
  secretAccess,
  userName,
} from "./account.ts";
import {
  type Described,
  entryOf,
  KUBECONFIG_KEY,
  type MemberEntry,
  refuseBlocked,
  withEntries,
} from "./entries.ts";
import { JoinError } from "./errors.ts";
import { clusterUid, isMesh, joinedBy, type Member, type MeshPlace, meshesOf, type Step } from "./members.ts";
import { placedText, put, refuseForeign } from "./placed.ts";
import { guardObjects } from "./policy.ts";
import { ADMISSION_POLICIES, NAMESPACES } from "./resources.ts";
import { joinedSecrets, secretName, secretOf } from "./secrets.ts";
import { refuseJoinedAlready } from "./wrong-context.ts";

export interface Joining extends Described {
  /** Where the hub reaches its API server. @default as the context has it */
  readonly server?: string | undefined;
  /** Of the command that joins it anew. */
  readonly rejoin: string;
}

export interface JoinInput extends MeshPlace {
  readonly hub: Joining;
  /** Besides the hub. */
  readonly others: readonly Joining[];
  /** Of Kilo's agents, in every cluster. */
  readonly kiloNamespace: string;
  /** Seconds, for all; undefined: as it is. */
  readonly persistentKeepalive?: number | undefined;
  /** It gets access to the Secrets, and its Peers on the hub are judged as those in the other clusters. */
  readonly controller: ControllerAccount;
}

export interface JoinPlan {
  /** What was found out, one for each cluster. */
  readonly clusters: readonly MemberEntry[];
  /** What will be weaker than it should be, one sentence each. */
  readonly cautions: readonly string[];
  readonly steps: readonly Step[];
}

/** Looks at all clusters and changes nothing. @throws JoinError, KubeError */
export async function planJoin(input: JoinInput, signal?: AbortSignal): Promise<JoinPlan> {
  const all = [input.hub, ...input.others];
  const uids = await refuseTwice(all, signal);
  await refuseWithoutNamespace(input, signal);
  for (const member of input.others) refuseLoopback(member);
  const meshes = await meshesOf(input.hub, signal);
  const current = meshes.find((mesh) => isMesh(mesh, input));
  const by = await joinedBy(input, signal);
  const account: HubAccount = { mesh: input.name, namespace: input.kiloNamespace, joinedBy: by };
  const known = { ...input, current, secrets: await joinedSecrets(input, by, signal) };
  for (const member of input.others) await refuseJoinedAlready(member, known, signal);

  const clusters = await entriesOf(all, input, current, signal);
  const wanted = withEntries(
    current,
    input,
    clusters.map(({ entry }) => entry),
  );
  refuseBlocked(meshes, wanted, input, clusters);

  const cautions: string[] = [];
  for (const member of all) if (!(await hasPolicies(member, signal))) cautions.push(noGuard(member));
  const steps: Step[] = [];
  for (const member of input.others) {
    const place = { name: secretName(input, member, current), namespace: input.namespace };
    const annotations = { [REJOIN]: member.rejoin, [CLUSTER_UID]: uids.get(member.name) ?? "" };
    const secret = secretOf(account, place, annotations);
    steps.push(...(await accountSteps(member, input, account, secret, signal)));
  }
  const guarded = { ...account, user: userName(input.controller), anyMesh: true };
  steps.push(...(await guardSteps(input.hub, guardObjects(guarded), signal)));
  steps.push(meshStep(input, current, wanted));
  return { clusters, cautions, steps };
}

/** What several clusters do not say is asked for at once. */
async function entriesOf(
  members: readonly Joining[],
  input: JoinInput,
  current: ClusterMeshObject | undefined,
  signal?: AbortSignal,
): Promise<readonly MemberEntry[]> {
  const entries: MemberEntry[] = [];
  const unknown: string[] = [];
  for (const member of members) {
    try {
      entries.push(await entryOf(member, input, current, signal));
    } catch (error) {
      if (!(error instanceof JoinError) || error.code !== "NetworksUnknown") throw error;
      unknown.push(error.message);
    }
  }
  if (unknown.length === 0) return entries;
  throw new JoinError("NetworksUnknown", unknown.join("\n"));
}

/** Resolves to the UID of each, by name. */
async function refuseTwice(
  members: readonly Member[],
  signal?: AbortSignal,
): Promise<ReadonlyMap<string, string>> {
  const seen = new Map<string, string>();
  for (const member of members) {
    const uid = await clusterUid(member, signal);
    const other = seen.get(uid);
    if (other !== undefined) {
      throw new JoinError("SameCluster", `cannot join ${member.name}: it is the same cluster as ${other}`);
    }
    seen.set(uid, member.name);
  }
  return new Map([...seen].map(([uid, name]) => [name, uid]));
}

async function refuseWithoutNamespace({ hub, namespace }: MeshPlace, signal?: AbortSignal): Promise<void> {
  try {
    await hub.client.get(NAMESPACES, namespace, { signal });
  } catch (error) {
    if (!isNotFound(error)) throw error;
    const advice = "install the controller there first, or give --namespace";
    throw new JoinError("NotInstalled", `cannot join: ${hub.name} has no namespace ${namespace}; ${advice}`);
  }
}

/** A kubeconfig of kind, k3s or a port that is forwarded works on this machine only. */
function refuseLoopback({ name, config, server }: Joining): void {
  const { hostname } = new URL(server ?? config.server);
  if (server !== undefined || !/^(localhost|127\..*|\[::1\])$/.test(hostname)) return;
  throw new JoinError(
    "NotReachable",
    `cannot join ${name}: its context reaches the API server at ${hostname}, which is somebody else for the hub; give --server ${name}=URL`,
  );
}

/** The guard stands before the account can do anything. */
async function accountSteps(
  member: Joining,
  place: JoinInput,
  account: HubAccount,
  secret: Placed,
  signal?: AbortSignal,
): Promise<readonly Step[]> {
  const objects = accountObjects(account);
  for (const placed of objects) await refuseForeign(member.client, member.name, placed, signal);
  const onHub = secretAccess(account, secret, place.controller);
  for (const placed of [secret, ...onHub]) {
    await refuseForeign(place.hub.client, place.hub.name, placed, signal);
  }
  const user = userName({ namespace: account.namespace, name: accountName(account.mesh) });
  return [
    ...(await guardSteps(member, guardObjects({ ...account, user }), signal)),
    ...objects.map((placed) => putStep(member, placed)),
    credentialStep(member, place, account, secret),
    ...onHub.map((placed) => putStep(place.hub, placed)),
  ];
}

async function guardSteps(
  member: Member,
  objects: readonly Placed[],
  signal?: AbortSignal,
): Promise<readonly Step[]> {
  if (!(await hasPolicies(member, signal))) return [];
  for (const placed of objects) await refuseForeign(member.client, member.name, placed, signal);
  return objects.map((placed) => guardStep(member, placed));
}

/** Kubernetes 1.30 has policies, but none that can read networks: there the one that needs it is left out. */
function guardStep(member: Member, placed: Placed): Step {
  const { text, run } = putStep(member, placed);
  const unlessTooOld = (error: unknown) => {
    const isTooOld = error instanceof StatusError && error.status === 422 && error.message.includes("isCIDR");
    if (!isTooOld) throw error;
    return "its API server is older than 1.31 and cannot read networks: what is accepted is judged by kg alone";
  };
  return { text, run: (signal) => run(signal).catch(unlessTooOld) };
}

async function hasPolicies({ client }: Member, signal?: AbortSignal): Promise<boolean> {
  try {
    await client.listPage(ADMISSION_POLICIES, { limit: 1, signal });
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    throw error;
  }
}

function noGuard({ name }: Member): string {
  const reason = "its API server has no ValidatingAdmissionPolicy, which came with Kubernetes 1.30";
  return `${name} has no guard: ${reason}; what the hub writes there is judged by kg alone`;
}

function putStep({ name, client }: Member, placed: Placed): Step {
  return {
    text: `${name}: ${placedText(placed)}`,
    run: async (signal) => {
      await put(client, placed, signal);
      return undefined;
    },
  };
}

/** A token of the new account, as a kubeconfig on the hub. */
function credentialStep(member: Joining, { hub }: MeshPlace, account: HubAccount, secret: Placed): Step {
  const { config, client } = member;
  const name = accountName(account.mesh);
  const { namespace } = account;
  return {
    text: `${hub.name}: ${placedText(secret)}, with a token of that account (renewed by the controller)`,
    run: async (signal) => {
      const issued = await client.requestToken(name, { namespace, seconds: TOKEN_SECONDS, signal });
      const kubeconfig = accountKubeconfig({
        server: member.server ?? config.server,
        serverName: config.serverName,
        ca: config.credentials().ca,
        insecureSkipTlsVerify: config.insecureSkipTlsVerify,
        account: name,
        namespace,
        token: issued.token,
      });
      const data = { [KUBECONFIG_KEY]: Buffer.from(kubeconfig).toString("base64") };
      await put(hub.client, { ...secret, object: { ...secret.object, data } }, signal);
      return `its token is good until ${new Date(issued.endsAt * 1_000).toISOString()}`;
    },
  };
}

function meshStep(input: JoinInput, current: ClusterMeshObject | undefined, wanted: ClusterMeshObject): Step {
  const { client, name: hub } = input.hub;
  const { name, namespace } = input;
  const clusters = wanted.spec?.clusters ?? [];
  const names = clusters.map((entry) => entry.name).join(", ");
  return {
    text: `${hub}: ClusterMesh ${namespace}/${name} of ${names}`,
    run: async (signal) => {
      if (current === undefined) {
        await client.create(
          CLUSTER_MESHES,
          { metadata: { name, namespace }, spec: { clusters } },
          { signal },
        );
        return undefined;
      }
      const { resourceVersion } = current.metadata;
      const body = { metadata: { resourceVersion }, spec: { clusters } };
      await client.patch(CLUSTER_MESHES, name, body, { kind: "merge", namespace, signal });
      return undefined;
    },
  };
}
