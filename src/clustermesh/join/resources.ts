/** API resources that only `join` and `leave` use. */
import type { RawObject, Resource } from "../../kube/index.ts";

export const NAMESPACES: Resource = clusterWide("", "v1", "namespaces", "Namespace");
export const PODS: Resource = { ...clusterWide("", "v1", "pods", "Pod"), namespaced: true };

/** Served from Kubernetes 1.33. */
export const SERVICE_CIDRS: Resource<ServiceRange> = clusterWide(
  "networking.k8s.io",
  "v1",
  "servicecidrs",
  "ServiceCIDR",
);

export interface ServiceRange extends RawObject {
  readonly spec?: { readonly cidrs?: readonly string[] | undefined } | undefined;
}

const RBAC = "rbac.authorization.k8s.io";

export const CLUSTER_ROLES: Resource = clusterWide(RBAC, "v1", "clusterroles", "ClusterRole");
export const CLUSTER_ROLE_BINDINGS: Resource = clusterWide(
  RBAC,
  "v1",
  "clusterrolebindings",
  "ClusterRoleBinding",
);
export const ROLES: Resource = { ...clusterWide(RBAC, "v1", "roles", "Role"), namespaced: true };
export const ROLE_BINDINGS: Resource = {
  ...clusterWide(RBAC, "v1", "rolebindings", "RoleBinding"),
  namespaced: true,
};

const ADMISSION = "admissionregistration.k8s.io";

/** Served from Kubernetes 1.30. */
export const ADMISSION_POLICIES: Resource = clusterWide(
  ADMISSION,
  "v1",
  "validatingadmissionpolicies",
  "ValidatingAdmissionPolicy",
);
export const ADMISSION_POLICY_BINDINGS: Resource = clusterWide(
  ADMISSION,
  "v1",
  "validatingadmissionpolicybindings",
  "ValidatingAdmissionPolicyBinding",
);

function clusterWide(group: string, version: string, plural: string, kind: string): Resource<never> {
  return { group, version, plural, kind, namespaced: false };
}
