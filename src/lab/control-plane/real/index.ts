/**
 * Runs kube-apiserver and etcd, with TLS on all connections, the RBAC and Node authorizers, NodeRestriction,
 * the default admission plugins and service account tokens. Both can be stopped, killed, frozen and restarted
 * with the same address, certificates and data. All their files are in one folder. The caller decides whether
 * they run directly on this machine or on a lab host.
 *
 * There is no controller manager, so nothing creates service accounts, collects garbage or approves
 * certificates. scripts/kubernetes.sh downloads or builds the binaries.
 */
export { localProcessStarter } from "../../hosts/process.ts";
export type { ClientSubject } from "../certificates.ts";
export { findPrograms } from "./binaries.ts";
export { type Kubernetes, startKubernetes } from "./kubernetes.ts";
