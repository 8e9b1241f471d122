/**
 * `kgctl clustermesh join`, `leave` and `status`. Joining creates a service account, its roles and admission
 * policies in the member cluster, and a kubeconfig Secret and a ClusterMesh entry on the hub.
 *
 * Planning changes nothing and lists every object. Steps are idempotent. Objects of other owners are never
 * changed or removed. Networks that cannot be discovered must be given, and are never guessed. Leaving
 * removes everything that joining created, except what cluster DNS may depend on.
 */
export { coreDnsProblems, MIN_COREDNS, readCoreDns } from "./coredns.ts";
export { type JoinInput, type JoiningMember, type JoinPlan, planJoin } from "./join.ts";
export { planLeave } from "./leave.ts";
export { manifestOf } from "./managed-objects.ts";
export type { ClusterContext, MembershipStep } from "./members.ts";
export type { DiscoveredNetwork } from "./networks.ts";
export { type CredentialReport, type MeshReport, readMeshReports } from "./report.ts";
export { CLUSTER_ROLES } from "./resources.ts";
export { SERVICES_ROLE } from "./service-policies.ts";
