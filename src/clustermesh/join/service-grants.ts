/** Prepares a cluster for sharing Services: the CRDs, the hub's role and policies, and a role for CoreDNS. */
import { type AccessRule, COREDNS_ACCESS, SERVICES_ACCESS } from "../../api/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  type CustomResourceDefinition,
  ignoreNotFound,
  type KubeObject,
} from "../../kube/index.ts";
import { CLUSTER_MESH_CRD } from "../api/crd.ts";
import { JOINED_BY } from "../api/names.ts";
import { serviceExportCRD, serviceImportCRD } from "../services/api/crds.ts";
import { SERVICE_EXPORTS } from "../services/api/names.ts";
import {
  type ControllerAccount,
  type HubAccount,
  type ManagedObject,
  serviceAccountUser,
  withOwnerMetadata,
} from "./account.ts";
import { type CoreDns, coreDnsProblems, DNS_NAMESPACE, type DnsProblem, readCoreDns } from "./coredns.ts";
import { dnsEditStep } from "./coredns-edit.ts";
import { type ClusterContext, isMesh, JoinError, type MembershipStep } from "./members.ts";
import { CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES } from "./resources.ts";
import type { MeshState } from "./secrets.ts";
import { type OwnEntry, SERVICES_ROLE, servicePolicyObjects } from "./service-policies.ts";
import { applyStep, policySteps } from "./steps.ts";

const COREDNS_ROLE = "kilomesh-coredns";

/** Marks the objects that belong to no mesh, and so have no `joinedBy`. */
const MANAGED_BY = "app.kubernetes.io/managed-by";

/** On upstream's CRDs. They keep our label if they are applied over ours. */
const UPSTREAM_VERSION = "multicluster.x-k8s.io/release-version";

export interface ServicesGrant {
  readonly steps: readonly MembershipStep[];
  /** What the user must still change after the steps. Undefined if CoreDNS was not found. */
  readonly dns: readonly DnsProblem[] | undefined;
}

/**
 * Plans the steps that let the hub share Services in this cluster, without running them.
 * @param grantee the account that the hub uses in this cluster
 * @throws JoinError, KubeError
 */
export async function planServicesGrant(
  member: ClusterContext,
  entry: OwnEntry,
  state: MeshState & { readonly editsDns?: boolean | undefined },
  grantee: ControllerAccount,
  signal?: AbortSignal,
): Promise<ServicesGrant> {
  const { hub, account } = state;
  const owner =
    (member === hub ? otherSharingMesh(state) : undefined) ?? (await servicesOwner(member, signal));
  if (owner !== undefined && owner !== account.joinedBy) throw sharedElsewhere(member, owner);
  const policies = servicePolicyObjects({ ...account, user: serviceAccountUser(grantee) }, entry);
  const dns = await readCoreDns(member.client, signal);
  const steps = [
    ...(await crdSteps(member, serviceExportCRD(), [SERVICE_EXPORTS.version], signal)),
    // CoreDNS reads v1alpha1.
    ...(await crdSteps(member, serviceImportCRD(), ["v1alpha1", SERVICE_EXPORTS.version], signal)),
    ...(await policySteps(member, policies, signal)),
    ...[...serviceRoleObjects(account, grantee), ...coreDnsRoleObjects(dns)].map((object) =>
      applyStep(member, object),
    ),
  ];
  const problems = dns && coreDnsProblems({ ...dns, mayReadImports: true });
  // The edit comes last, because CoreDNS then needs the CRD and its role.
  const edit = state.editsDns && dns && problems && dnsEditStep(member, dns, problems);
  return edit
    ? { steps: [...steps, edit], dns: problems.filter(({ kind }) => kind !== "no-multicluster") }
    : { steps, dns: problems };
}

/** The `joinedBy` of the mesh whose role is in this cluster. Undefined if there is no role. */
export async function servicesOwner(
  { client }: ClusterContext,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const role = await client.get(CLUSTER_ROLES, SERVICES_ROLE, { signal }).catch(ignoreNotFound);
  return (
    role &&
    (role.metadata.annotations?.[JOINED_BY] ?? `ClusterRole ${SERVICES_ROLE}, which kgctl did not create`)
  );
}

function sharedElsewhere({ name }: ClusterContext, mesh: string): JoinError {
  const advice = "turn them off there with `kgctl clustermesh join --services=false`, or leave that mesh";
  return new JoinError(
    "Foreign",
    `cannot share Services in ${name}: it shares them in another mesh (${mesh}); ${advice}`,
  );
}

/** The controller applies its CRD at every start, so the CRD tells whether it is new enough. @throws JoinError */
export async function assertControllerCanShare({ hub }: MeshState, signal?: AbortSignal): Promise<void> {
  const { spec } = (await getCrd(hub, CLUSTER_MESH_CRD, signal)) ?? CLUSTER_MESH_CRD;
  if (spec.versions.some(({ schema }) => schema.openAPIV3Schema.properties?.spec?.properties?.services))
    return;
  const reason = `the ClusterMesh CRD in ${hub.name} has no spec.services`;
  const advice = "upgrade the controller there first, or give --services=false";
  throw new JoinError("NotInstalled", `cannot share Services: ${reason}; ${advice}`);
}

/** Another mesh that shares the hub's own Services. If it was written by hand, it has no role from kgctl. */
function otherSharingMesh(state: MeshState): string | undefined {
  const other = state.meshes.find(
    (mesh) =>
      !isMesh(mesh, state) && mesh.spec?.services?.enabled && mesh.spec.clusters.some(({ local }) => local),
  );
  return other && `${other.metadata.namespace}/${other.metadata.name}`;
}

/** A CRD that kgctl did not install is never changed, because another implementation may depend on it. */
async function crdSteps(
  member: ClusterContext,
  crd: CustomResourceDefinition,
  versions: readonly string[],
  signal?: AbortSignal,
): Promise<readonly MembershipStep[]> {
  const found = await getCrd(member, crd, signal);
  const labels = found?.metadata.labels ?? {};
  if (found === undefined || (labels[MANAGED_BY] === "kgctl" && labels[UPSTREAM_VERSION] === undefined)) {
    const object = { ...crd, metadata: { ...crd.metadata, labels: { [MANAGED_BY]: "kgctl" } } };
    return [applyStep(member, { resource: CUSTOM_RESOURCE_DEFINITIONS, object })];
  }
  const usable = found.spec.versions.filter(({ served, subresources }) => served && subresources?.status);
  const missing = versions.filter((version) => !usable.some(({ name }) => name === version));
  if (missing.length === 0) return [];
  const reason = `its CRD ${crd.metadata.name} does not serve ${missing.join(" and ")} with a status subresource`;
  const advice =
    "upgrade it to version 0.5.2 of the Multi-Cluster Services API, or delete it if nothing uses it";
  throw new JoinError("Foreign", `cannot share Services in ${member.name}: ${reason}; ${advice}`);
}

async function getCrd({ client }: ClusterContext, { metadata }: KubeObject, signal?: AbortSignal) {
  const crd = await client.get(CUSTOM_RESOURCE_DEFINITIONS, metadata.name, { signal }).catch(ignoreNotFound);
  return crd as CustomResourceDefinition | undefined;
}

/** Returns the objects in creation order. */
export function serviceRoleObjects(
  account: HubAccount,
  grantee: ControllerAccount,
): readonly ManagedObject[] {
  const purpose =
    "to read all Namespaces, Services, EndpointSlices and exports, and to write imported Services";
  return roleObjects(withOwnerMetadata(account, { name: SERVICES_ROLE }), SERVICES_ACCESS, grantee, purpose);
}

/**
 * These belong to no mesh and are never removed. With the `multicluster` option, a CoreDNS that cannot list
 * ServiceImports never becomes ready, which would take down all DNS of the cluster at its next restart.
 */
function coreDnsRoleObjects(dns: CoreDns | undefined): readonly ManagedObject[] {
  if (dns === undefined) return [];
  const metadata = { name: COREDNS_ROLE, labels: { [MANAGED_BY]: "kgctl" } };
  const grantee = { namespace: DNS_NAMESPACE, name: dns.serviceAccount };
  return roleObjects(metadata, COREDNS_ACCESS, grantee, "to read ServiceImports");
}

function roleObjects(
  metadata: KubeObject["metadata"],
  rules: readonly AccessRule[],
  { namespace, name }: ControllerAccount,
  purpose: string,
): readonly ManagedObject[] {
  const roleRef = { apiGroup: CLUSTER_ROLES.group, kind: CLUSTER_ROLES.kind, name: metadata.name };
  const subjects = [{ kind: "ServiceAccount", name, namespace }];
  return [
    { resource: CLUSTER_ROLES, object: { metadata, rules }, purpose },
    {
      resource: CLUSTER_ROLE_BINDINGS,
      object: { metadata, roleRef, subjects },
      purpose: `for ServiceAccount ${namespace}/${name}`,
    },
  ];
}
