/**
 * The account by which the hub of a ClusterMesh works in another cluster, and what it may do there: read nodes, write Peers, read what is accepted,
 * and renew its own token (clustermesh-operator.md §14.3, less what only the old operator uses; W27).
 */
import { type AccessRule, MEMBER_ACCESS } from "../../api/index.ts";
import { type KubeObject, type Resource, SERVICE_ACCOUNTS } from "../../kube/index.ts";
import { ACCEPT_NAMESPACE } from "../../mesh/index.ts";
import { JOINED_BY, PEER_LABELS } from "../api/names.ts";
import { CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES, ROLE_BINDINGS, ROLES } from "./resources.ts";

export interface HubAccount {
  /** Name of the ClusterMesh. */
  readonly mesh: string;
  /** Of Kilo's agents in that cluster. */
  readonly namespace: string;
  /** `UID/NAMESPACE/NAME`: the cluster of the hub, by its kube-system, and the ClusterMesh there. */
  readonly joinedBy: string;
}

/** An object, and where it belongs. */
export interface Placed {
  readonly resource: Resource<KubeObject>;
  readonly object: KubeObject & Readonly<Record<string, unknown>>;
}

/** Everything that a join makes in a cluster has this name, whatever its kind. */
export function accountName(mesh: string): string {
  return `clustermesh-${mesh}`;
}

/** As the API server calls a service account. */
export function userName({ namespace, name }: { readonly namespace: string; readonly name: string }): string {
  return `system:serviceaccount:${namespace}:${name}`;
}

/** In the order in which they are made. */
export function accountObjects(account: HubAccount): readonly Placed[] {
  const name = accountName(account.mesh);
  const { namespace } = account;
  const everywhere = marked(account, { name });
  const inNamespace = marked(account, { name, namespace });
  const subjects = [{ kind: "ServiceAccount", name, namespace }];
  const roleOf = (kind: string) => ({ apiGroup: CLUSTER_ROLES.group, kind, name });
  return [
    { resource: SERVICE_ACCOUNTS, object: { metadata: inNamespace, automountServiceAccountToken: false } },
    { resource: CLUSTER_ROLES, object: { metadata: everywhere, rules: CLUSTER_RULES } },
    {
      resource: CLUSTER_ROLE_BINDINGS,
      object: { metadata: everywhere, roleRef: roleOf("ClusterRole"), subjects },
    },
    { resource: ROLES, object: { metadata: inNamespace, rules: namespaceRules(name) } },
    { resource: ROLE_BINDINGS, object: { metadata: inNamespace, roleRef: roleOf("Role"), subjects } },
  ];
}

/** The same labels and annotation for everything that a join makes. */
export function marked(
  { mesh, joinedBy }: Pick<HubAccount, "mesh" | "joinedBy">,
  metadata: KubeObject["metadata"],
): KubeObject["metadata"] {
  const labels = { "app.kubernetes.io/managed-by": "kgctl", [PEER_LABELS.mesh]: mesh };
  return { ...metadata, labels, annotations: { ...metadata.annotations, [JOINED_BY]: joinedBy } };
}

/** Whose namespace it has: that of the agents, wherever they are. */
const [CLUSTER_RULES = [], ACCEPT_RULES = []] = [undefined, ACCEPT_NAMESPACE].map((place) => {
  return MEMBER_ACCESS.filter(({ namespace }) => namespace === place).flatMap(({ rules }) => rules);
});

function namespaceRules(account: string): readonly AccessRule[] {
  const token = { apiGroups: [""], resources: ["serviceaccounts/token"], resourceNames: [account] };
  return [...ACCEPT_RULES, { ...token, verbs: ["create"] }];
}

/** The controller's account on the hub. */
export interface ControllerAccount {
  readonly namespace: string;
  readonly name: string;
}

/** What lets the controller use and renew this one Secret, and no other (W27). In the order in which they are made. */
export function secretAccess(
  account: HubAccount,
  secret: Placed,
  controller: ControllerAccount,
): readonly Placed[] {
  const { name, namespace } = secret.object.metadata;
  const metadata = marked(account, { name, namespace });
  const rule = {
    apiGroups: [""],
    resources: ["secrets"],
    resourceNames: [name],
    verbs: ["list", "watch", "patch"],
  };
  const roleRef = { apiGroup: ROLES.group, kind: "Role", name };
  const subjects = [{ kind: "ServiceAccount", ...controller }];
  return [
    { resource: ROLES, object: { metadata, rules: [rule] } },
    { resource: ROLE_BINDINGS, object: { metadata, roleRef, subjects } },
  ];
}
