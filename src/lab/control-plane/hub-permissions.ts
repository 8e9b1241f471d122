/** What `kg clustermesh` may do in a lab with real API servers: what its chart, and joining, give it. Pure. */
import {
  type Access,
  type AccessRule,
  CONTROLLER_ACCESS,
  CONTROLLER_NAMESPACE,
  MEMBER_ACCESS,
} from "../../api/index.ts";
import { HUB_NAMESPACE } from "./mesh-of-clusters.ts";
import { allowEverywhere, allowIn, type Permission } from "./rbac.ts";

const GROUP = "kilomesh:clustermesh";

/** The controller, in every cluster. */
export const HUB_USER = { name: "clustermesh", groups: [GROUP] };

/** In each cluster that it joins but the hub. */
export const MEMBER_PERMISSIONS: readonly Permission[] = MEMBER_ACCESS.flatMap(permissionsOf);

/** Where it runs. @param secrets names of those with kubeconfigs, as `kubeconfigSecrets` of the chart has them */
export function hubPermissions(secrets: readonly string[]): readonly Permission[] {
  const named: AccessRule = {
    apiGroups: [""],
    resources: ["secrets"],
    resourceNames: secrets,
    verbs: ["list", "watch"],
  };
  return [
    ...CONTROLLER_ACCESS.flatMap(permissionsOf),
    ...allowIn(HUB_NAMESPACE, GROUP, "clustermesh-secrets", [named]),
  ];
}

function permissionsOf({ name, namespace, rules }: Access): Permission[] {
  if (namespace === undefined) return allowEverywhere(GROUP, name, rules);
  return allowIn(namespace === CONTROLLER_NAMESPACE ? HUB_NAMESPACE : namespace, GROUP, name, rules);
}
