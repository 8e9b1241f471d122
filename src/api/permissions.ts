/**
 * The minimal RBAC permissions of each program. kgctl and the lab build their roles from these tables, and a
 * test compares the charts with them.
 */
import { ACCEPT_CONFIG_MAP, ACCEPT_NAMESPACE, EVENTS_LEASE, EVENTS_LEASE_NAMESPACE } from "../mesh/index.ts";

/** One rule of a Role or ClusterRole, as in rbac.authorization.k8s.io/v1. */
export interface AccessRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly resourceNames?: readonly string[];
  readonly verbs: readonly string[];
}

/** A Role, or a ClusterRole if it has no namespace. */
export interface Access {
  readonly name: string;
  readonly namespace?: string;
  readonly rules: readonly AccessRule[];
}

/** The agent. The chart's ValidatingAdmissionPolicy restricts it to patching its own Node. */
export const AGENT_ACCESS: readonly Access[] = [
  {
    name: "kilomesh",
    rules: [
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch", "patch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["peers"], verbs: ["list", "watch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["peers/status"], verbs: ["patch"] },
    ],
  },
  {
    // Only the holder of this Lease writes Events. RBAC cannot restrict `create` to a name.
    name: "kilomesh-events-lease",
    namespace: EVENTS_LEASE_NAMESPACE,
    rules: [
      { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["create"] },
      {
        apiGroups: ["coordination.k8s.io"],
        resources: ["leases"],
        resourceNames: [EVENTS_LEASE],
        verbs: ["get", "patch"],
      },
    ],
  },
  {
    name: "kilomesh-accept",
    namespace: ACCEPT_NAMESPACE,
    rules: [
      {
        apiGroups: [""],
        resources: ["configmaps"],
        resourceNames: [ACCEPT_CONFIG_MAP],
        verbs: ["list", "watch"],
      },
    ],
  },
  {
    // Events about cluster-scoped objects must be in this namespace.
    name: "kilomesh-events",
    namespace: "default",
    rules: [{ apiGroups: [""], resources: ["events"], verbs: ["list", "create", "patch"] }],
  },
];

/**
 * `kgctl clean-up`, in the agents' namespace. The chart grants this only while it is being uninstalled.
 * @internal
 */
export const CLEAN_UP_ACCESS: readonly AccessRule[] = [
  { apiGroups: ["apps"], resources: ["daemonsets"], resourceNames: ["kilomesh"], verbs: ["get", "patch"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
];

/**
 * `kg webhook`, which updates its certificate Secret and its caBundle. The chart creates both objects,
 * because an account that can create and read a Secret can obtain any service account's token.
 * @internal
 */
export const WEBHOOK_ACCESS: readonly Access[] = [
  {
    name: "kilomesh-webhook",
    namespace: "kube-system",
    rules: [
      {
        apiGroups: [""],
        resources: ["secrets"],
        resourceNames: ["kilomesh-webhook"],
        verbs: ["list", "watch", "patch"],
      },
    ],
  },
  {
    name: "kilomesh-webhook",
    rules: [
      {
        apiGroups: ["admissionregistration.k8s.io"],
        resources: ["validatingwebhookconfigurations"],
        resourceNames: ["kilomesh-webhook"],
        verbs: ["list", "watch", "patch"],
      },
      // For the warning about duplicate keys.
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["peers"], verbs: ["list", "watch"] },
    ],
  },
];

/** `kgctl check`, as `helm test` runs it. */
export const CHECK_ACCESS: readonly AccessRule[] = [
  { apiGroups: ["apps"], resources: ["daemonsets"], resourceNames: ["kilomesh"], verbs: ["get"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
];

/**
 * A user of `kgctl status`. Without the Role, all agents are unknown. Only `--watch` needs `watch`.
 * @internal
 */
export const STATUS_ACCESS: readonly Access[] = [
  {
    name: "kilomesh-status",
    rules: [
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["peers"], verbs: ["list", "watch"] },
    ],
  },
  {
    name: "kilomesh-status",
    namespace: "kube-system",
    rules: [
      ...CHECK_ACCESS,
      // A WebSocket starts with a GET. Kubernetes 1.35 and later check `create` as well.
      { apiGroups: [""], resources: ["pods/portforward"], verbs: ["get", "create"] },
    ],
  },
];

/** The leader election Lease of kilo-clustermesh-operator, shared so that the two never run at once. */
export const CONTROLLER_LEASE = "f27237f1.squat.ai";

/** The default namespace of the controller's chart. */
export const CONTROLLER_NAMESPACE = "kilo-system";

/**
 * `kg clustermesh` in each member cluster other than the hub. `kgctl clustermesh join` grants this, and also
 * allows the account to renew its own token.
 */
export const MEMBER_ACCESS: readonly Access[] = [
  {
    name: "clustermesh-member",
    rules: [
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      {
        apiGroups: ["kilo.squat.ai"],
        resources: ["peers"],
        verbs: ["get", "list", "watch", "create", "patch", "delete"],
      },
    ],
  },
  {
    name: "clustermesh-accept",
    namespace: ACCEPT_NAMESPACE,
    rules: [
      {
        apiGroups: [""],
        resources: ["configmaps"],
        resourceNames: [ACCEPT_CONFIG_MAP],
        verbs: ["list", "watch"],
      },
    ],
  },
];

/**
 * `kg clustermesh` on the hub. Access to each kubeconfig Secret is granted separately, by `kgctl clustermesh
 * join` or the chart's `kubeconfigSecrets`.
 */
export const CONTROLLER_ACCESS: readonly Access[] = [
  {
    name: "clustermesh",
    rules: [
      { apiGroups: ["kilo.squat.ai"], resources: ["clustermeshes"], verbs: ["list", "watch", "patch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["clustermeshes/status"], verbs: ["patch"] },
      { apiGroups: [""], resources: ["events"], verbs: ["create"] },
      // The hub can itself be a member of a mesh.
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      {
        apiGroups: ["kilo.squat.ai"],
        resources: ["peers"],
        verbs: ["get", "list", "watch", "create", "patch", "delete"],
      },
      // To detect a controller that is already running in another namespace.
      {
        apiGroups: ["coordination.k8s.io"],
        resources: ["leases"],
        resourceNames: [CONTROLLER_LEASE],
        verbs: ["list"],
      },
      // To install and update the ClusterMesh CRD.
      { apiGroups: ["apiextensions.k8s.io"], resources: ["customresourcedefinitions"], verbs: ["create"] },
      {
        apiGroups: ["apiextensions.k8s.io"],
        resources: ["customresourcedefinitions"],
        resourceNames: ["clustermeshes.kilo.squat.ai"],
        verbs: ["patch"],
      },
    ],
  },
  {
    name: "clustermesh",
    namespace: CONTROLLER_NAMESPACE,
    rules: [
      { apiGroups: ["coordination.k8s.io"], resources: ["leases"], verbs: ["create"] },
      {
        apiGroups: ["coordination.k8s.io"],
        resources: ["leases"],
        resourceNames: [CONTROLLER_LEASE],
        verbs: ["get", "patch"],
      },
    ],
  },
  {
    name: "clustermesh-accept",
    namespace: ACCEPT_NAMESPACE,
    rules: [
      {
        apiGroups: [""],
        resources: ["configmaps"],
        resourceNames: [ACCEPT_CONFIG_MAP],
        verbs: ["list", "watch"],
      },
    ],
  },
];

/**
 * `kg clustermesh` in each cluster of a mesh that shares Services, including the hub. `kgctl clustermesh join
 * --services` grants this, with admission policies that limit the writes to imported objects.
 */
export const SERVICES_ACCESS: readonly AccessRule[] = [
  { apiGroups: [""], resources: ["namespaces"], verbs: ["list", "watch"] },
  { apiGroups: [""], resources: ["services"], verbs: ["list", "watch", "create", "patch", "delete"] },
  {
    apiGroups: ["discovery.k8s.io"],
    resources: ["endpointslices"],
    verbs: ["list", "watch", "create", "patch", "delete"],
  },
  {
    apiGroups: ["multicluster.x-k8s.io"],
    resources: ["serviceimports"],
    verbs: ["list", "watch", "create", "patch", "delete"],
  },
  { apiGroups: ["multicluster.x-k8s.io"], resources: ["serviceexports"], verbs: ["list", "watch"] },
  {
    apiGroups: ["multicluster.x-k8s.io"],
    resources: ["serviceexports/status", "serviceimports/status"],
    verbs: ["patch"],
  },
];

/** What CoreDNS needs for its `multicluster` option, in addition to its usual role. */
export const COREDNS_ACCESS: readonly AccessRule[] = [
  { apiGroups: ["multicluster.x-k8s.io"], resources: ["serviceimports"], verbs: ["list", "watch"] },
];
