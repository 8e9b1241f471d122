/** Roles and bindings of a group, as objects with the paths to create them at. Pure. */

export interface Permission {
  readonly path: string;
  readonly object: object;
}

const RBAC = "/apis/rbac.authorization.k8s.io/v1";

/** @param name of role and binding */
export function allowEverywhere(group: string, name: string, rules: readonly object[]): Permission[] {
  return [
    { path: `${RBAC}/clusterroles`, object: { metadata: { name }, rules } },
    { path: `${RBAC}/clusterrolebindings`, object: binding("ClusterRole", name, group) },
  ];
}

/** @param name of role and binding */
export function allowIn(
  namespace: string,
  group: string,
  name: string,
  rules: readonly object[],
): Permission[] {
  const base = `${RBAC}/namespaces/${namespace}`;
  return [
    { path: `${base}/roles`, object: { metadata: { name }, rules } },
    { path: `${base}/rolebindings`, object: binding("Role", name, group) },
  ];
}

function binding(kind: "ClusterRole" | "Role", name: string, group: string): object {
  const apiGroup = "rbac.authorization.k8s.io";
  const subjects = [{ apiGroup, kind: "Group", name: group }];
  return { metadata: { name }, roleRef: { apiGroup, kind, name }, subjects };
}
