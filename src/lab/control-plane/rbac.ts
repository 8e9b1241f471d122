/** The RBAC objects for a lab with real API servers. They grant the same rules as the Helm charts. */
import {
  type Access,
  AGENT_ACCESS,
  CONTROLLER_ACCESS,
  CONTROLLER_NAMESPACE,
  MEMBER_ACCESS,
} from "../../api/index.ts";
import { HUB_NAMESPACE } from "./objects.ts";

/** A role or binding, and the API path at which to create it. */
export interface RbacObject {
  readonly path: string;
  readonly object: object;
}

export const AGENT_GROUP = "kilomesh:agents";
const CONTROLLER_GROUP = "kilomesh:clustermesh";

/** The user of the ClusterMesh controller in every cluster. It is the one that `kgctl clustermesh join` grants roles to. */
export const HUB_USER = { name: "system:serviceaccount:kilo-system:clustermesh", groups: [CONTROLLER_GROUP] };

export function agentRbac(): RbacObject[] {
  return AGENT_ACCESS.flatMap((access) => roleAndBinding(AGENT_GROUP, access));
}

/** Kilo exits at startup unless it can read the Peer CRD. */
export function otherAgentRbac(): RbacObject[] {
  const rules = [
    { apiGroups: ["apiextensions.k8s.io"], resources: ["customresourcedefinitions"], verbs: ["get"] },
  ];
  return roleAndBinding(AGENT_GROUP, { name: "other-agents", rules });
}

/** The controller's permissions in member clusters other than the hub. */
export function memberRbac(): RbacObject[] {
  return MEMBER_ACCESS.flatMap(controllerRbac);
}

/**
 * The controller's permissions in the hub.
 * @param secrets the names of the kubeconfig Secrets, like the chart's `kubeconfigSecrets` value
 */
export function hubRbac(secrets: readonly string[]): RbacObject[] {
  const readSecrets: Access = {
    name: "clustermesh-secrets",
    namespace: HUB_NAMESPACE,
    rules: [{ apiGroups: [""], resources: ["secrets"], resourceNames: secrets, verbs: ["list", "watch"] }],
  };
  return [...CONTROLLER_ACCESS, readSecrets].flatMap(controllerRbac);
}

function controllerRbac(access: Access): RbacObject[] {
  const inOwnNamespace = access.namespace === CONTROLLER_NAMESPACE;
  return roleAndBinding(CONTROLLER_GROUP, inOwnNamespace ? { ...access, namespace: HUB_NAMESPACE } : access);
}

export function roleAndBinding(group: string, { name, namespace, rules }: Access): RbacObject[] {
  const apiGroup = "rbac.authorization.k8s.io";
  const kind = namespace === undefined ? "ClusterRole" : "Role";
  const scope = namespace === undefined ? "" : `/namespaces/${namespace}`;
  const path = `/apis/${apiGroup}/v1${scope}/${kind.toLowerCase()}`;
  const subjects = [{ apiGroup, kind: "Group", name: group }];
  return [
    { path: `${path}s`, object: { metadata: { name }, rules } },
    { path: `${path}bindings`, object: { metadata: { name }, roleRef: { apiGroup, kind, name }, subjects } },
  ];
}
