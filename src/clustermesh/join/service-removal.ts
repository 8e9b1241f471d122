/**
 * Ends the sharing of Services in a cluster: removes the imported objects, then the hub's role and policies.
 * The CRDs and CoreDNS's role stay, because cluster DNS may depend on them. So do the users' ServiceExports.
 */
import { fieldsOf, ignoreNotFound, type KubeClient, type Resource } from "../../kube/index.ts";
import { CLUSTER_MESHES } from "../api/crd.ts";
import { SERVICE_CLUSTERS } from "../api/names.ts";
import {
  ENDPOINT_SLICES,
  SERVICE_EXPORTS,
  SERVICE_IMPORTS,
  SERVICE_LABELS,
  SERVICES,
} from "../services/api/names.ts";
import type { ServiceExportObject } from "../services/api/objects.ts";
import { planServiceRemoval, projectExport } from "../services/plan/index.ts";
import { clusterList, idOfEntry, sharedClustersOf } from "../sync/inventory.ts";
import type { HubAccount } from "./account.ts";
import { type ClusterContext, type MembershipStep, type MeshRef, retryConflicts } from "./members.ts";
import { serviceRoleObjects, servicesOwner } from "./service-grants.ts";
import { servicePolicyObjects } from "./service-policies.ts";
import { type Deadline, type Removal, removals } from "./steps.ts";

/** Removes one object, or our conditions from it. */
type CleanUp = () => Promise<unknown>;

/** Removes the role before the policies that restrict it. Only the names of the objects matter here. */
export function serviceRevocations(member: ClusterContext, account: HubAccount): Removal[] {
  const objects = [
    ...servicePolicyObjects({ ...account, user: "" }, { name: "", allowedNetworks: [] }),
    ...serviceRoleObjects(account, { namespace: "", name: "" }),
  ];
  return removals(member, objects.reverse());
}

/** Whether anything that this mesh's `join --services` granted is still in the cluster. */
export async function hasServicesGrant(
  member: ClusterContext,
  account: HubAccount,
  signal?: AbortSignal,
): Promise<boolean> {
  const found = serviceRevocations(member, account).map(({ isNeeded }) => isNeeded(signal));
  return (await Promise.all(found)).includes(true);
}

/**
 * Waits for the controller to remove the imported objects and its conditions on exports, and removes the rest.
 *
 * @param sources limits this to the EndpointSlices from these clusters, in a cluster that goes on sharing
 */
export function importsRemovalStep(
  member: ClusterContext,
  account: HubAccount,
  deadline: Deadline,
  sources?: readonly string[],
): MembershipStep {
  const { name, client } = member;
  const ofMesh = `${SERVICE_LABELS.mesh}=${account.mesh}`;
  const selector = sources ? `${ofMesh},${SERVICE_LABELS.sourceCluster} in (${sources.join(",")})` : ofMesh;
  const resources = sources ? [ENDPOINT_SLICES] : [SERVICE_IMPORTS, SERVICES, ENDPOINT_SLICES];
  return {
    text: `${name}: remove ${resources.map(({ kind }) => `${kind}s`).join(", ")} with ${selector}`,
    run: async (signal) => {
      // The label does not tell this mesh from one of the same name on another hub.
      const owner = (await servicesOwner(member, signal)) ?? account.joinedBy;
      if (owner !== account.joinedBy) return "skipped, because it shares Services in another mesh";
      const poll = async () => {
        const found = resources.map((resource) => deletions(client, resource, selector, signal));
        if (sources === undefined) found.push(conditionRemovals(client, account.mesh, signal));
        return (await Promise.all(found)).flat();
      };
      const leftover = await deadline.waitUntilEmpty(poll, signal);
      for (const cleanUp of leftover) await cleanUp().catch(ignoreNotFound);
      return leftover.length === 0
        ? undefined
        : `the controller did not finish in time, so kgctl cleaned up ${leftover.length}`;
    },
  };
}

/**
 * Waits until the controller no longer lists the clusters as holding imports, and otherwise patches the list.
 * The controller could not verify that later, because it is about to lose its permissions there.
 */
export function servicesReleaseStep(
  { hub, name, namespace }: MeshRef,
  names: readonly string[],
  deadline: Deadline,
): MembershipStep {
  return {
    text: `${hub.name}: wait for the controller to stop sharing Services in ${names.join(", ")}`,
    run: async (signal) => {
      const poll = async () => {
        const mesh = await hub.client.get(CLUSTER_MESHES, name, { namespace, signal });
        const entries = (mesh.spec?.clusters ?? []).filter((entry) => names.includes(entry.name));
        const ids = entries.map((entry) => idOfEntry(mesh, entry));
        const others = [...sharedClustersOf(mesh)].filter((id) => !ids.includes(id));
        if (others.length === sharedClustersOf(mesh).size) return [];
        const annotations = { [SERVICE_CLUSTERS]: clusterList(mesh, others) };
        return [{ metadata: { resourceVersion: mesh.metadata.resourceVersion, annotations } }];
      };
      return retryConflicts(async () => {
        const [patch] = await deadline.waitUntilEmpty(poll, signal);
        if (patch === undefined) return undefined;
        await hub.client.patch(CLUSTER_MESHES, name, patch, { kind: "merge", namespace, signal });
        return "it did not do so in time, so kgctl released them";
      });
    },
  };
}

async function deletions(
  client: KubeClient,
  resource: Resource,
  labelSelector: string,
  signal?: AbortSignal,
): Promise<CleanUp[]> {
  const list = await client.list(resource, { labelSelector, limit: 0, signal }).catch(ignoreNotFound);
  return (list?.items ?? []).map(({ metadata: { name, namespace } }) => {
    return () => client.delete(resource, name, { namespace, signal });
  });
}

/** An export would otherwise go on reporting that it is ready. The planner knows which conditions are ours. */
async function conditionRemovals(client: KubeClient, mesh: string, signal?: AbortSignal): Promise<CleanUp[]> {
  const list = await client.list(SERVICE_EXPORTS, { limit: 0, signal }).catch(ignoreNotFound);
  const nothingElse = { serviceImport: undefined, service: undefined, derivedService: undefined, slices: [] };
  return ((list?.items ?? []) as readonly ServiceExportObject[])
    .map(projectExport)
    .flatMap((serviceExport) =>
      planServiceRemoval(mesh, serviceExport.key, { ...nothingElse, serviceExport }),
    )
    .filter((write) => write.verb !== "delete")
    .map(({ namespace, name, body }) => {
      const { status } = fieldsOf(body);
      return () =>
        client.patchStatus(SERVICE_EXPORTS, name, { status }, { kind: "merge", namespace, signal });
    });
}
