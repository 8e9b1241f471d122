/**
 * What the API server of a cluster itself refuses to a hub, since a bad one must not be trusted (W28): every Peer that is not of its mesh, whether it
 * would make, change, relabel or delete it, and every prefix that the cluster does not accept. The rule is that of `readAcceptance` in `mesh`, in CEL;
 * test/integration/kube/real compares the two.
 *
 * Two policies, because one with a parameter does nothing while the ConfigMap is missing: then everything is accepted, but only in Peers of the mesh.
 */
import { PEERS } from "../../kube/index.ts";
import { ACCEPT_CONFIG_MAP } from "../../mesh/index.ts";
import { PEER_LABELS } from "../api/names.ts";
import { accountName, type HubAccount, marked, type Placed } from "./account.ts";
import { ADMISSION_POLICIES, ADMISSION_POLICY_BINDINGS } from "./resources.ts";

export interface Guarded extends HubAccount {
  /** Whose requests are judged, as the API server calls the user. */
  readonly user: string;
  /** Whether the account writes Peers of all meshes of the hub: the controller's own, in its own cluster. @default false: only of `mesh` */
  readonly anyMesh?: boolean | undefined;
}

/** In the order in which they are made. */
export function guardObjects(guarded: Guarded): readonly Placed[] {
  const own = accountName(guarded.mesh);
  const accepted = `${own}-accepted`;
  return [
    policy(guarded, own, ownPeersOnly(guarded)),
    policy(guarded, accepted, acceptedOnly()),
    binding(guarded, own, {}),
    binding(guarded, accepted, {
      paramRef: {
        name: ACCEPT_CONFIG_MAP,
        namespace: guarded.namespace,
        parameterNotFoundAction: "Allow",
      },
    }),
  ];
}

interface Rules {
  readonly operations: readonly string[];
  readonly [field: string]: unknown;
}

function policy(guarded: Guarded, name: string, { operations, ...rules }: Rules): Placed {
  const { group, plural } = PEERS;
  const peers = { apiGroups: [group], apiVersions: ["*"], operations, resources: [plural] };
  const spec = {
    failurePolicy: "Fail",
    matchConstraints: { resourceRules: [peers] },
    matchConditions: [{ name: "hub", expression: `request.userInfo.username == ${quote(guarded.user)}` }],
    ...rules,
  };
  return { resource: ADMISSION_POLICIES, object: { metadata: marked(guarded, { name }), spec } };
}

function binding(guarded: Guarded, name: string, more: object): Placed {
  const spec = { policyName: name, validationActions: ["Deny"], ...more };
  return { resource: ADMISSION_POLICY_BINDINGS, object: { metadata: marked(guarded, { name }), spec } };
}

/** Before and after the change: who could take the labels off would be free of every check, and who could put them on would own any Peer. */
function ownPeersOnly({ mesh, anyMesh }: Guarded): Rules {
  const isOwn = (peer: string) => {
    const name = label(peer, PEER_LABELS.mesh);
    const ofMesh = anyMesh === true ? `${name} != ''` : `${name} == ${quote(mesh)}`;
    return `${ofMesh} && ${label(peer, PEER_LABELS.source)} != ''`;
  };
  const whose = anyMesh === true ? "a ClusterMesh" : `ClusterMesh ${mesh}`;
  return {
    operations: ["CREATE", "UPDATE", "DELETE"],
    validations: [
      {
        expression: `oldObject == null || (${isOwn("oldObject")})`,
        message: `this Peer is not of ${whose}; its hub may not touch it`,
        reason: "Forbidden",
      },
      {
        expression: `object == null || (${isOwn("object")})`,
        message: `a hub may only write Peers that carry the labels of ${whose}`,
        reason: "Forbidden",
      },
    ],
  };
}

/**
 * `isCIDR` refuses what readers disagree on: IPv4 inside IPv6, leading zeros, zones. An entry of the list that is none allows nothing. Host bits of a
 * Peer's prefix count as written off: a list's prefix that is no longer and holds any address of it holds all.
 */
function acceptedOnly(): Rules {
  const holds = "a.prefixLength() <= n.prefixLength() && a.containsIP(n.ip())";
  const isAccepted = `isCIDR(p) && [cidr(p)].exists(n, variables.accepted.exists(a, ${holds}))`;
  return {
    operations: ["CREATE", "UPDATE"],
    paramKind: { apiVersion: "v1", kind: "ConfigMap" },
    variables: [
      { name: "source", expression: label("object", PEER_LABELS.source) },
      {
        name: "accepted",
        expression:
          "params.?data[?variables.source].orValue('').findAll('[^,\\\\s]+').filter(a, isCIDR(a)).map(a, cidr(a))",
      },
      // Asked for only when something is refused.
      { name: "refused", expression: `object.spec.allowedIPs.filter(p, !(${isAccepted}))` },
    ],
    validations: [
      {
        expression: `object.spec.allowedIPs.all(p, ${isAccepted})`,
        messageExpression: `'this cluster does not accept ' + variables.refused[0] + ' from cluster ' + variables.source + ' (ConfigMap ${ACCEPT_CONFIG_MAP})'`,
        message: `this cluster does not accept all of the Peer's networks (ConfigMap ${ACCEPT_CONFIG_MAP})`,
        reason: "Forbidden",
      },
    ],
  };
}

function label(peer: string, name: string): string {
  return `${peer}.metadata.?labels[?${quote(name)}].orValue('')`;
}

/** Names of Kubernetes objects, which hold no quote; anything else would be a fault of ours. */
function quote(text: string): string {
  return `'${text.replaceAll("\\", "\\\\").replaceAll("'", "\\'")}'`;
}
