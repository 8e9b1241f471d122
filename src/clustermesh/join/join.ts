/** Plans the steps that add clusters to a mesh. */

import { PEER_CRD } from "../../api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  ignoreNotFound,
  ignoreUnreadable,
  PEERS,
  SERVICE_ACCOUNTS,
} from "../../kube/index.ts";
import { multilineError } from "../../runtime/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import { CLUSTER_UID, REJOIN } from "../api/names.ts";
import {
  type ClusterMeshObject,
  DEFAULT_ENDPOINT_RETENTION_SECONDS,
  type ServicesSpec,
} from "../api/types.ts";
import {
  accountName,
  accountObjects,
  type ControllerAccount,
  type HubAccount,
  type ManagedObject,
  secretAccess,
  serviceAccountUser,
} from "./account.ts";
import { admissionPolicyObjects } from "./admission-policies.ts";
import { assertNotJoinedUnderOtherName } from "./context-checks.ts";
import { issueKubeconfig, type MemberAddress, proxyWarning } from "./credential.ts";
import {
  assertNotBlocked,
  buildEntry,
  KUBECONFIG_KEY,
  type MemberEntry,
  type MemberWithNetworks,
  omittedFamilyWarnings,
  withCommonServiceRange,
  withEntries,
} from "./entries.ts";
import { applyObject, assertNotForeign, describeObject } from "./managed-objects.ts";
import {
  type ClusterContext,
  clusterUid,
  JoinError,
  type MembershipStep,
  type MeshRef,
  patchMeshSpec,
} from "./members.ts";
import { NAMESPACES } from "./resources.ts";
import { kubeconfigSecret, readMeshState, secretName } from "./secrets.ts";
import { planServices, type ServicesInput, type ServicesPlan, sharesServices } from "./services.ts";
import { applyStep, hasPolicies, policySteps } from "./steps.ts";

export interface JoiningMember extends MemberWithNetworks, MemberAddress {
  /** The command line that joins this cluster again. */
  readonly rejoin: string;
}

export interface JoinInput extends MeshRef {
  readonly hub: JoiningMember;
  /** The members other than the hub. */
  readonly others: readonly JoiningMember[];
  /** The namespace of the agents in every cluster. */
  readonly kiloNamespace: string;
  /** In seconds, for all of these clusters. Undefined keeps the current values. */
  readonly persistentKeepalive?: number | undefined;
  /** The account gets access to the Secrets, and admission policies check the Peers it writes on the hub. */
  readonly controller: ControllerAccount;
  /** Whether to try each new kubeconfig before storing it. @default true */
  readonly verify?: boolean | undefined;
  /** Undefined keeps the setting of the mesh. If it shares Services, so do the joining clusters. */
  readonly services?: ServicesInput | undefined;
  /** Whether to make CoreDNS serve the imported Services. */
  readonly editsDns?: boolean | undefined;
  /** The steps that install the controller, which come first. */
  readonly controllerSteps?: readonly MembershipStep[] | undefined;
}

export interface JoinPlan {
  readonly clusters: readonly MemberEntry[];
  /** Warnings about networks and protections that will be missing, and addresses that the hub may not reach. */
  readonly warnings: readonly string[];
  readonly steps: readonly MembershipStep[];
  readonly dns: ServicesPlan["dns"];
}

/** Reads all clusters and changes nothing. @throws JoinError, KubeError */
export async function planJoin(input: JoinInput, signal?: AbortSignal): Promise<JoinPlan> {
  const all = [input.hub, ...input.others];
  const uids = await distinctClusterUids(all, signal);
  const { controllerSteps = [] } = input;
  const installsController = controllerSteps.length > 0;
  if (!installsController || input.controller.namespace !== input.namespace)
    await assertNamespaceExists(input, signal);
  for (const member of input.others) assertNotLoopback(member);
  const state = await readMeshState({ ...input, installsController }, signal);
  const { meshes, current, account } = state;
  for (const member of input.others) await assertNotJoinedUnderOtherName(member, state, signal);

  let clusters = await buildEntries(all, input, current, signal);
  // Services that are shared by name need no route to the other cluster's range.
  const common = sharesServices({ ...input, current }) ? withCommonServiceRange(clusters, current) : [];
  const unrouted = all.filter(
    ({ name, networks }) => common.includes(name) && networks.services === undefined,
  );
  if (unrouted.length > 0) {
    const members = all.map((member) =>
      unrouted.includes(member) ? { ...member, networks: { ...member.networks, services: [] } } : member,
    );
    clusters = (await buildEntries(members, input, current, signal)).map((cluster, index) => ({
      ...cluster,
      networks:
        cluster.networks === "kept"
          ? cluster.networks
          : cluster.networks.map((network) =>
              network.kind === "services" && members[index] !== all[index]
                ? { ...network, from: "left out" }
                : network,
            ),
    }));
  }
  const desired = withEntries(
    current,
    input,
    clusters.map(({ entry }) => entry),
  );
  assertNotBlocked(meshes, desired, input, clusters);
  const services = await planServices({ ...input, ...state }, clusters, signal);

  const warnings = [
    ...clusters.flatMap(omittedFamilyWarnings),
    ...input.others.flatMap((member) => proxyWarning(member) ?? []),
    ...unrouted.map(
      ({ name }) =>
        `the Service range of ${name} overlaps another cluster's, so other clusters reach only its exported Services`,
    ),
    ...(installsController ? [] : await missingAccountWarnings(input, signal)),
  ];
  for (const member of all)
    if (!(await hasPolicies(member, signal))) warnings.push(noPoliciesWarning(member));
  warnings.push(...services.warnings);
  const steps = [...controllerSteps];
  for (const member of all) steps.push(...(await peerCrdSteps(member, signal)));
  for (const member of input.others) {
    const ref = { name: secretName(input, member, current), namespace: input.namespace };
    const annotations = { [REJOIN]: member.rejoin, [CLUSTER_UID]: uids.get(member.name) ?? "" };
    const secret = kubeconfigSecret(account, ref, annotations);
    steps.push(...(await accountSteps(member, input, account, secret, signal)));
  }
  const subject = { ...account, user: serviceAccountUser(input.controller), anyMesh: true };
  steps.push(...(await policySteps(input.hub, admissionPolicyObjects(subject), signal)));
  steps.push(...services.grants, meshStep(input, current, desired, services.spec), ...services.revocations);
  return { clusters, warnings, steps, dns: services.dns };
}

/** Reports the undiscoverable networks of all clusters in one error. */
async function buildEntries(
  members: readonly JoiningMember[],
  input: JoinInput,
  current: ClusterMeshObject | undefined,
  signal?: AbortSignal,
): Promise<readonly MemberEntry[]> {
  const entries: MemberEntry[] = [];
  const messages: string[] = [];
  for (const member of members) {
    try {
      entries.push(await buildEntry(member, input, current, signal));
    } catch (error) {
      if (!(error instanceof JoinError) || error.code !== "NetworksUnknown") throw error;
      messages.push(error.message);
    }
  }
  if (messages.length === 0) return entries;
  throw multilineError(messages, (message) => new JoinError("NetworksUnknown", message));
}

/** Resolves to the UID of each cluster by name. @throws JoinError if two contexts lead to one cluster */
async function distinctClusterUids(
  members: readonly ClusterContext[],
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

async function assertNamespaceExists({ hub, namespace }: MeshRef, signal?: AbortSignal): Promise<void> {
  if (await hub.client.get(NAMESPACES, namespace, { signal }).catch(ignoreNotFound)) return;
  const advice = "create it, or give --install-controller or another --namespace";
  throw new JoinError("NotInstalled", `cannot join: ${hub.name} has no namespace ${namespace}; ${advice}`);
}

/** A controller outside the cluster may have credentials of its own, so this is no error. */
async function missingAccountWarnings(
  { hub, controller: { namespace, name } }: JoinInput,
  signal?: AbortSignal,
) {
  if (await hub.client.get(SERVICE_ACCOUNTS, name, { namespace, signal }).catch(ignoreUnreadable)) return [];
  return [
    `${hub.name} has no ServiceAccount ${namespace}/${name}, so the controller may not get its permissions; give its account with --controller, or use --install-controller`,
  ];
}

/** An existing CRD is left to whatever has installed it. */
async function peerCrdSteps(member: ClusterContext, signal?: AbortSignal): Promise<MembershipStep[]> {
  if (await member.client.listPage(PEERS, { limit: 1, signal }).catch(ignoreNotFound)) return [];
  return [applyStep(member, { resource: CUSTOM_RESOURCE_DEFINITIONS, object: { ...PEER_CRD } })];
}

/** A loopback address, as in kubeconfigs of kind, k3s or a port forward, works only on this machine. */
function assertNotLoopback({ name, config, server }: JoiningMember): void {
  const { hostname } = new URL(server ?? config.server);
  if (server !== undefined || !/^(localhost|127\..*|\[::1\])$/.test(hostname)) return;
  throw new JoinError(
    "NotReachable",
    `cannot join ${name}: its context reaches the API server at ${hostname}, which the hub cannot use; give --server ${name}=URL`,
  );
}

/** The admission policies are created before the account has any permission. */
async function accountSteps(
  member: JoiningMember,
  input: JoinInput,
  account: HubAccount,
  secret: ManagedObject,
  signal?: AbortSignal,
): Promise<readonly MembershipStep[]> {
  const objects = accountObjects(account);
  for (const object of objects) await assertNotForeign(member.client, member.name, object, signal);
  const onHub = secretAccess(account, secret, input.controller);
  for (const object of [secret, ...onHub]) {
    await assertNotForeign(input.hub.client, input.hub.name, object, signal);
  }
  const user = serviceAccountUser({ namespace: account.namespace, name: accountName(account.mesh) });
  return [
    ...(await policySteps(member, admissionPolicyObjects({ ...account, user }), signal)),
    ...objects.map((object) => applyStep(member, object)),
    credentialStep(member, input, account, secret),
    ...onHub.map((object) => applyStep(input.hub, object)),
  ];
}

function noPoliciesWarning({ name }: ClusterContext): string {
  const reason = "its API server has no ValidatingAdmissionPolicy, which needs Kubernetes 1.30";
  return `${name} gets no admission policies: ${reason}; only kg checks the Peers that the hub writes there`;
}

/** Requests a token for the new account, and stores it in a kubeconfig on the hub if it works. */
function credentialStep(
  member: JoiningMember,
  { hub, verify = true }: JoinInput,
  account: HubAccount,
  secret: ManagedObject,
): MembershipStep {
  const request = { account: accountName(account.mesh), namespace: account.namespace, verify };
  return {
    text: `${hub.name}: ${describeObject(secret)}, with a token of that account (renewed by the controller)`,
    run: async (signal) => {
      const { kubeconfig, note } = await issueKubeconfig(member, { ...request, signal });
      const data = { [KUBECONFIG_KEY]: Buffer.from(kubeconfig).toString("base64") };
      await applyObject(hub.client, { ...secret, object: { ...secret.object, data } }, signal);
      return note;
    },
  };
}

function meshStep(
  input: JoinInput,
  current: ClusterMeshObject | undefined,
  desired: ClusterMeshObject,
  services: ServicesSpec | undefined,
): MembershipStep {
  const { client, name: hub } = input.hub;
  const { name, namespace } = input;
  const clusters = desired.spec?.clusters ?? [];
  const names = clusters.map((entry) => entry.name).join(", ");
  return {
    text: `${hub}: ClusterMesh ${namespace}/${name} of ${names}${services === undefined ? "" : `, ${servicesText(services)}`}`,
    run: async (signal) => {
      const spec = { clusters, services };
      if (current === undefined) {
        await client.create(CLUSTER_MESHES, { metadata: { name, namespace }, spec }, { signal });
      } else {
        await patchMeshSpec(input, current, spec, signal);
      }
      return undefined;
    },
  };
}

function servicesText({
  enabled,
  endpointRetentionSeconds = DEFAULT_ENDPOINT_RETENTION_SECONDS,
}: ServicesSpec): string {
  if (!enabled) return "without sharing Services";
  return `sharing Services (endpoint retention: ${endpointRetentionSeconds} s)`;
}
