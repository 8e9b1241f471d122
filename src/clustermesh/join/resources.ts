/** API resources that only this folder uses. */
import type { RawObject, Resource } from "../../kube/index.ts";

const RBAC = "rbac.authorization.k8s.io";
const ADMISSION = "admissionregistration.k8s.io";

export const NAMESPACES = v1("", "Namespace", "namespaces");
export const PODS = { ...v1("", "Pod", "pods"), namespaced: true };
export const CLUSTER_ROLES = v1(RBAC, "ClusterRole", "clusterroles");
export const CLUSTER_ROLE_BINDINGS = v1(RBAC, "ClusterRoleBinding", "clusterrolebindings");
export const ROLES = { ...v1(RBAC, "Role", "roles"), namespaced: true };
export const ROLE_BINDINGS = { ...v1(RBAC, "RoleBinding", "rolebindings"), namespaced: true };

/** Served from Kubernetes 1.30. */
export const ADMISSION_POLICIES = v1(ADMISSION, "ValidatingAdmissionPolicy", "validatingadmissionpolicies");
export const ADMISSION_POLICY_BINDINGS = v1(
  ADMISSION,
  "ValidatingAdmissionPolicyBinding",
  "validatingadmissionpolicybindings",
);

/** Served from Kubernetes 1.33. */
export const SERVICE_CIDRS = v1<ServiceCidr>("networking.k8s.io", "ServiceCIDR", "servicecidrs");

interface ServiceCidr extends RawObject {
  readonly spec?: { readonly cidrs?: readonly string[] | undefined } | undefined;
}

export const DEPLOYMENTS = { ...v1<Deployment>("apps", "Deployment", "deployments"), namespaced: true };

export interface Deployment extends RawObject {
  readonly spec?: {
    readonly template?: {
      readonly metadata?: Pick<RawObject["metadata"], "labels">;
      readonly spec?: PodSpec;
    };
  };
}

interface PodSpec {
  readonly serviceAccountName?: string;
  readonly containers?: readonly { readonly image?: string }[];
  readonly volumes?: readonly { readonly configMap?: { readonly name?: string } }[];
}

export const ACCESS_REVIEWS = v1<AccessReview>(
  "authorization.k8s.io",
  "SubjectAccessReview",
  "subjectaccessreviews",
);

interface AccessReview extends RawObject {
  readonly status?: { readonly allowed?: boolean };
}

function v1<T extends RawObject = RawObject>(group: string, kind: string, plural: string): Resource<T> {
  return { group, version: "v1", plural, kind, namespaced: false };
}
