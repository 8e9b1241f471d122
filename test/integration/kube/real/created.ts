/** Creates objects of any kind as `kubectl create --validate=strict` does: a field that the server does not know is an error. */
import type { ApiObject } from "../../../repo/charts/render.ts";
import type { RealServer } from "./servers.ts";

/** Plural and scope of the kinds that our charts make. */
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

/** Resolves to the object as the server keeps it. Throws what the server says against it. */
export async function createStrictly(server: RealServer, object: ApiObject): Promise<ApiObject> {
  const made = await server.cluster.expect("POST", `${pathOf(object)}?fieldValidation=Strict`, object);
  return made as ApiObject;
}

/** Where objects of this kind are created. */
export function pathOf({ apiVersion, kind, metadata }: ApiObject): string {
  const [plural, isNamespaced] = KINDS[kind] ?? [];
  if (plural === undefined) throw new Error(`no path is known for a ${kind}`);
  const group = apiVersion.includes("/") ? `/apis/${apiVersion}` : `/api/${apiVersion}`;
  return isNamespaced ? `${group}/namespaces/${metadata.namespace}/${plural}` : `${group}/${plural}`;
}
