/** The resources that Kilomesh uses, and their paths on the API server. */
import type {
  ConfigMapObject,
  DaemonSetObject,
  EventObject,
  KubeObject,
  LeaseObject,
  PodObject,
  RawObject,
  SecretObject,
} from "./objects.ts";

/** `T` is the type of the resource's objects. */
export interface Resource<T extends KubeObject = RawObject> {
  /** Empty for the core group. */
  readonly group: string;
  readonly version: string;
  readonly plural: string;
  readonly kind: string;
  readonly namespaced: boolean;
  /** Never set. It only carries `T` for the compiler. */
  readonly objectType?: T | undefined;
}

export const NODES: Resource = {
  group: "",
  version: "v1",
  plural: "nodes",
  kind: "Node",
  namespaced: false,
};

export const NAMESPACES: Resource = {
  group: "",
  version: "v1",
  plural: "namespaces",
  kind: "Namespace",
  namespaced: false,
};

/** Kilo's custom resource for WireGuard peers outside the cluster. */
export const PEERS: Resource = {
  group: "kilo.squat.ai",
  version: "v1alpha1",
  plural: "peers",
  kind: "Peer",
  namespaced: false,
};

export const LEASES: Resource<LeaseObject> = {
  group: "coordination.k8s.io",
  version: "v1",
  plural: "leases",
  kind: "Lease",
  namespaced: true,
};

export const EVENTS: Resource<EventObject> = {
  group: "",
  version: "v1",
  plural: "events",
  kind: "Event",
  namespaced: true,
};

export const CONFIG_MAPS: Resource<ConfigMapObject> = {
  group: "",
  version: "v1",
  plural: "configmaps",
  kind: "ConfigMap",
  namespaced: true,
};

export const SECRETS: Resource<SecretObject> = {
  group: "",
  version: "v1",
  plural: "secrets",
  kind: "Secret",
  namespaced: true,
};

export const CUSTOM_RESOURCE_DEFINITIONS: Resource = {
  group: "apiextensions.k8s.io",
  version: "v1",
  plural: "customresourcedefinitions",
  kind: "CustomResourceDefinition",
  namespaced: false,
};

export const SERVICE_ACCOUNTS: Resource = {
  group: "",
  version: "v1",
  plural: "serviceaccounts",
  kind: "ServiceAccount",
  namespaced: true,
};

export const DAEMON_SETS: Resource<DaemonSetObject> = {
  group: "apps",
  version: "v1",
  plural: "daemonsets",
  kind: "DaemonSet",
  namespaced: true,
};

export const PODS: Resource<PodObject> = {
  group: "",
  version: "v1",
  plural: "pods",
  kind: "Pod",
  namespaced: true,
};

/** A request in RBAC's terms, so that a denial can name the missing permission. */
export interface Operation {
  readonly verb: "get" | "list" | "watch" | "create" | "patch" | "delete";
  readonly resource: Resource<KubeObject>;
  readonly namespace?: string | undefined;
  readonly name?: string | undefined;
  readonly subresource?: "status" | "token" | "portforward" | undefined;
}

/** Describes an operation for messages: `list nodes`, `patch status of Lease kube-system/x`. */
export function operationText(operation: Operation): string {
  const { verb, resource, namespace, name, subresource } = operation;
  const prefix = namespace === undefined ? "" : `${namespace}/`;
  if (name === undefined) {
    return namespace === undefined
      ? `${verb} ${resource.plural}`
      : `${verb} ${resource.plural} in ${namespace}`;
  }
  const part = subresource === undefined ? "" : `${subresource} of `;
  return `${verb} ${part}${resource.kind} ${prefix}${name}`;
}

/** Returns the URL path. Without a namespace, a namespaced resource covers all namespaces. */
export function operationPath(operation: Operation): string {
  const { resource, namespace, name, subresource, verb } = operation;
  const root =
    resource.group === "" ? `/api/${resource.version}` : `/apis/${resource.group}/${resource.version}`;
  const scope =
    resource.namespaced && namespace !== undefined ? `/namespaces/${encodeURIComponent(namespace)}` : "";
  const isNew = verb === "create" && subresource === undefined;
  const object = name === undefined || isNew ? "" : `/${encodeURIComponent(name)}`;
  const part = subresource === undefined ? "" : `/${subresource}`;
  return `${root}${scope}/${resource.plural}${object}${part}`;
}

export const WEBHOOK_CONFIGURATIONS: Resource = {
  group: "admissionregistration.k8s.io",
  version: "v1",
  plural: "validatingwebhookconfigurations",
  kind: "ValidatingWebhookConfiguration",
  namespaced: false,
};
