/**
 * lab/kubernetes: Kubernetes' own API server on its own etcd, as real processes.
 *
 * Promises: TLS everywhere (etcd's clients included), RBAC and Node authorizer, NodeRestriction and the default admission, service account
 * tokens. Both can be killed, stopped, hung and started again: at the same address, with the same certificates and data. Everything that is
 * made lies in one folder. How a program is started is up to the caller: `startHere` does it on this machine, a lab on one of its hosts.
 *
 * There is no controller manager: nobody makes service accounts, collects garbage or approves certificates. The programs themselves come from
 * scripts/kubernetes.sh, which fetches or builds them once.
 */
export type { ClientSubject } from "../certificates.ts";
export { findPrograms } from "./binaries.ts";
export { type AnotherServer, type Kubernetes, startKubernetes } from "./kubernetes.ts";
export { startHere } from "./process.ts";
