/** What `kgctl doctor` observed. Times are Unix milliseconds. */
import type { PlanInput } from "../../mesh/index.ts";
import type { AgentReply, NoAnswer } from "../cluster/index.ts";
import type { AgentReport, LiveStatus } from "../live-status.ts";
import type { PodProbeResult, ProbeReport } from "../probe-report.ts";
import type { Check } from "./findings.ts";
import type { PolicyEnforcer } from "./policy-enforcers.ts";

export interface Evidence {
  /** On the local clock, which may be wrong. */
  readonly localTime: number;
  /** The API server's clock minus the local one. Undefined if the server did not state its time. */
  readonly serverOffset: number | undefined;
  /** The user's own and the webhook's. Those that renew themselves are left out. */
  readonly credentials: readonly Credential[];
  readonly failedRequests: readonly FailedRequest[];
  /** The agents' permissions that a SubjectAccessReview denied. */
  readonly deniedToAgents: readonly Permission[];
  readonly members: readonly MemberCluster[];
  /** Undefined unless the cluster is known to use multi-cluster Services. */
  readonly services?: ServicesEvidence | undefined;
  readonly mesh: MeshEvidence | UnreadableMesh;
}

export interface MeshEvidence {
  readonly input: PlanInput;
  /** By node name, for every Node. */
  readonly agents: ReadonlyMap<string, AgentEvidence>;
  /** The data of Cilium's ConfigMap, if the agents run beside Cilium and it is readable. */
  readonly ciliumConfig?: Readonly<Record<string, unknown>> | undefined;
  /** The Nodes whose condition `NetworkUnavailable` is true. */
  readonly networkUnavailable?: readonly { readonly node: string; readonly reason: string }[] | undefined;
  /** True if Kilomesh is the CNI and there are no NetworkPolicies, so that every pod should answer pings. */
  readonly hasNoPolicies?: boolean | undefined;
  /** Undefined unless there are NetworkPolicies that the user may list. */
  readonly policies?: PolicyEvidence | undefined;
  /** Set if the agents' pods could not be listed. */
  readonly podsUnavailable?: NoAnswer | undefined;
}

export interface PolicyEvidence {
  /** One of the NetworkPolicies, as `namespace/name`. */
  readonly example: string;
  /** Undefined if the DaemonSets of all namespaces cannot be listed. */
  readonly enforcers: readonly PolicyEnforcer[] | undefined;
}

/** Why the Nodes and Peers could not be listed. */
export interface UnreadableMesh {
  readonly failure: "crd-missing" | "forbidden" | "unauthorized" | "unreachable";
  readonly message: string;
}

export interface AgentEvidence {
  /** Read before the first probe. */
  readonly status: AgentReply<AgentReport>;
  /** Only for an agent that has no /status. */
  readonly readiness?: AgentReply<readonly string[]> | undefined;
  /** One for each round. A round is repeated if a path failed. */
  readonly probes: readonly AgentReply<ProbeReport>[];
  /** Its pings to the pods that other agents have reported. Those that fail are repeated, also by their own node. */
  readonly podProbes?: readonly PodProbeResult[] | undefined;
  /** Why it has not pinged some of them. */
  readonly podProbeError?: string | undefined;
  /** Read after the last probe, and only at the ends of a failed tunnel. */
  readonly laterStatus?: AgentReply<AgentReport> | undefined;
}

export interface Credential {
  readonly holder: "user" | "webhook";
  /** The kubeconfig, or the ValidatingWebhookConfiguration. */
  readonly name: string;
  readonly issuedAt?: number | undefined;
  readonly expiresAt: number;
}

/** A request of kgctl itself, without which a check cannot run. */
export interface FailedRequest {
  readonly check: Check;
  /** What could not be checked, as a noun phrase. */
  readonly subject: string;
  readonly message: string;
  /** Set if the request was denied, for example `list clustermeshes.kilo.squat.ai`. */
  readonly missingPermission?: string | undefined;
}

export interface Permission {
  /** `namespace/name`. */
  readonly serviceAccount: string;
  readonly verb: string;
  /** As in RBAC, for example `peers/status`. */
  readonly resource: string;
  readonly namespace?: string | undefined;
}

/** One cluster in the status of a ClusterMesh. */
export interface MemberCluster {
  /** `namespace/name`. */
  readonly clusterMesh: string;
  readonly name: string;
  /** Its problems, and its `Ready` condition if that is false. */
  readonly problems: readonly { readonly reason: string; readonly message: string }[];
  readonly notReady?: { readonly reason: string; readonly message: string } | undefined;
  /** Its `ServicesReady` condition, if that is false. */
  readonly servicesNotReady?: MemberCluster["notReady"];
}

export interface ServicesEvidence {
  readonly services: readonly {
    readonly namespace: string;
    readonly name: string;
    /** RFC 3339. */
    readonly createdAt: string | null;
    readonly exported: boolean | null;
    readonly imported: boolean | null;
    readonly problems: readonly ServiceProblem[];
  }[];
  /** Undefined if the cluster has no CoreDNS, or the user may not read it. */
  readonly dns:
    | {
        /** `namespace/name`. */
        readonly configMap: string;
        /** In the order in which to fix them. `lines` is an edit of the Corefile. */
        readonly problems: readonly {
          readonly kind: string;
          readonly message: string;
          readonly fix: string;
          readonly lines?: readonly string[] | undefined;
        }[];
      }
    | undefined;
}

/** The states of a multi-cluster Service that has a problem, the worst first. */
export const SERVICE_STATES = ["Invalid", "Failed", "Pending", "NoEndpoints", "Conflict", "Partial"] as const;

export interface ServiceProblem {
  readonly state: (typeof SERVICE_STATES)[number];
  readonly reason: string;
  readonly message: string;
}

export function liveStatus(reply: AgentReply<AgentReport> | undefined): LiveStatus | undefined {
  return reply?.ok ? reply.value.live : undefined;
}

/** The node names and live statuses of the agents that reported one. */
export function liveStatuses(agents: MeshEvidence["agents"]): (readonly [string, LiveStatus])[] {
  return [...agents].flatMap(([node, { status }]) => {
    const live = liveStatus(status);
    return live === undefined ? [] : [[node, live] as const];
  });
}
