/** Reads whether there are NetworkPolicies, and what enforces them. */
import {
  DAEMON_SETS,
  isNotFound,
  type KubeClient,
  KubeError,
  type RawObject,
  type Resource,
} from "../../kube/index.ts";
import { type PolicyDaemonSet, type PolicyEvidence, policyEnforcers } from "../../status/doctor/index.ts";

const NETWORK_POLICIES: Resource = {
  group: "networking.k8s.io",
  version: "v1",
  plural: "networkpolicies",
  kind: "NetworkPolicy",
  namespaced: true,
};

/** Undefined if the policies cannot be listed. That is no failure, because many users may not list them. */
export async function readPolicies(
  client: KubeClient,
  nodes: readonly RawObject[],
): Promise<PolicyEvidence | "none" | undefined> {
  const page = await client.listPage(NETWORK_POLICIES, { limit: 1 }).catch(keepKubeError);
  if (page instanceof KubeError) return isNotFound(page) ? "none" : undefined;
  const [policy] = page.items;
  if (policy === undefined) return "none";
  const daemonSets = await client.list(DAEMON_SETS).catch(keepKubeError);
  return {
    example: `${policy.metadata.namespace}/${policy.metadata.name}`,
    enforcers:
      daemonSets instanceof KubeError
        ? undefined
        : policyEnforcers({ nodes, daemonSets: daemonSets.items as readonly PolicyDaemonSet[] }),
  };
}

function keepKubeError(error: unknown): KubeError {
  if (error instanceof KubeError) return error;
  throw error;
}
