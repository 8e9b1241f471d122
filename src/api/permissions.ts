/**
 * What each program of ours may do at an API server: all that it uses, and nothing else. The charts, the accounts that kgctl makes, and the
 * lab's users have their roles from here or are compared with it (test/repo/checks/charts.test.ts).
 */
import { ACCEPT_CONFIG_MAP, ACCEPT_NAMESPACE, EVENTS_LEASE, EVENTS_LEASE_NAMESPACE } from "../mesh/index.ts";

/** One rule of a Role or ClusterRole, as in rbac.authorization.k8s.io/v1. */
export interface AccessRule {
  readonly apiGroups: readonly string[];
  readonly resources: readonly string[];
  readonly resourceNames?: readonly string[];
  readonly verbs: readonly string[];
}

/** Rules that hold in one namespace, or everywhere. */
export interface Access {
  /** Of the role: unique in its namespace. */
  readonly name: string;
  /** Undefined: in the whole cluster. */
  readonly namespace?: string;
  readonly rules: readonly AccessRule[];
}

/** `kg`, the agent. That it patches no Node but its own is the API server's to see to, by the chart's ValidatingAdmissionPolicy. */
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
    // Of all agents one writes Events: who holds this Lease (decision 11). Names cannot be given for what does not exist yet.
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
    // Where Events of objects without a namespace have to be.
    name: "kilomesh-events",
    namespace: "default",
    rules: [{ apiGroups: [""], resources: ["events"], verbs: ["list", "create", "patch"] }],
  },
];

/** `kgctl clean-up`, in the namespace of the agents: what the chart's account for its removal has, for as long as that takes. */
export const CLEAN_UP_ACCESS: readonly AccessRule[] = [
  { apiGroups: ["apps"], resources: ["daemonsets"], resourceNames: ["kilomesh"], verbs: ["get", "patch"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
];

/** `kg webhook`: its certificate, and the caBundle by which API servers trust it. Both exist before: who may make Secrets may be anybody. */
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
    ],
  },
];

/** `kgctl check`, as `helm test` runs it. */
export const CHECK_ACCESS: readonly AccessRule[] = [
  { apiGroups: ["apps"], resources: ["daemonsets"], resourceNames: ["kilomesh"], verbs: ["get"] },
  { apiGroups: [""], resources: ["pods"], verbs: ["list"] },
];

/** The Lease of the old operator's leader election (clustermesh-operator.md §13.2). */
export const CONTROLLER_LEASE = "f27237f1.squat.ai";

/** Where the chart of the controller is installed, if nobody says otherwise. */
export const CONTROLLER_NAMESPACE = "kilo-system";

/**
 * `kg clustermesh` in each cluster that it joins but the hub (clustermesh-operator.md §14.3, less what only the old operator uses): what `kgctl clustermesh join` gives it there,
 * which adds that the account may renew its own token.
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
 * `kg clustermesh` on the hub. It gets a kubeconfig's Secret by name, from `kgctl clustermesh join` or the chart's `kubeconfigSecrets`.
 * In the other clusters it has `MEMBER_ACCESS`.
 */
export const CONTROLLER_ACCESS: readonly Access[] = [
  {
    name: "clustermesh",
    rules: [
      { apiGroups: ["kilo.squat.ai"], resources: ["clustermeshes"], verbs: ["list", "watch", "patch"] },
      { apiGroups: ["kilo.squat.ai"], resources: ["clustermeshes/status"], verbs: ["patch"] },
      { apiGroups: [""], resources: ["events"], verbs: ["create"] },
      // The cluster as a member of its meshes.
      { apiGroups: [""], resources: ["nodes"], verbs: ["list", "watch"] },
      {
        apiGroups: ["kilo.squat.ai"],
        resources: ["peers"],
        verbs: ["get", "list", "watch", "create", "patch", "delete"],
      },
      // To find another controller that runs already.
      {
        apiGroups: ["coordination.k8s.io"],
        resources: ["leases"],
        resourceNames: [CONTROLLER_LEASE],
        verbs: ["list"],
      },
      // To install the definition of ClusterMesh and renew it.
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
