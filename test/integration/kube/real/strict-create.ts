/** Creates objects like `kubectl create --validate=strict`, so that an unknown field is an error. */
import type { ApiObject } from "../../../repo/charts/render.ts";
import type { RealServer } from "./servers.ts";

/** The plural name and scope of each kind in the charts. */
const KINDS: Readonly<Record<string, readonly [plural: string, isNamespaced: boolean]>> = {
  ClusterRole: ["clusterroles", false],
  ClusterRoleBinding: ["clusterrolebindings", false],
  ConfigMap: ["configmaps", true],
  CustomResourceDefinition: ["customresourcedefinitions", false],
  DaemonSet: ["daemonsets", true],
  Deployment: ["deployments", true],
  Job: ["jobs", true],
  Namespace: ["namespaces", false],
  Node: ["nodes", false],
  Pod: ["pods", true],
  PodDisruptionBudget: ["poddisruptionbudgets", true],
  Role: ["roles", true],
  RoleBinding: ["rolebindings", true],
  Secret: ["secrets", true],
  Service: ["services", true],
  ServiceAccount: ["serviceaccounts", true],
  ValidatingAdmissionPolicy: ["validatingadmissionpolicies", false],
  ValidatingAdmissionPolicyBinding: ["validatingadmissionpolicybindings", false],
  ValidatingWebhookConfiguration: ["validatingwebhookconfigurations", false],
};

/** Returns the stored object, or throws the server's error. */
export async function createStrictly(server: RealServer, object: ApiObject): Promise<ApiObject> {
  const created = await server.cluster.expect("POST", `${pathOf(object)}?fieldValidation=Strict`, object);
  return created as ApiObject;
}

/** Returns the API path of the object's collection. */
export function pathOf({ apiVersion, kind, metadata }: ApiObject): string {
  const [plural, isNamespaced] = KINDS[kind] ?? [];
  if (plural === undefined) throw new Error(`no path is known for a ${kind}`);
  const group = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  return isNamespaced ? `${group}/namespaces/${metadata.namespace}/${plural}` : `${group}/${plural}`;
}
