/** The versions that the suite selected, for tests whose expectations depend on them. */
import { findPrograms } from "../../../../src/lab/control-plane/real/index.ts";

const find = await findPrograms("scripts/kubernetes.sh");

/** 34 for Kubernetes 1.34. */
export const MINOR = Number(find("kube-apiserver").version.split(".")[1]);

/** Whether etcd lacks the progress notifications that WatchList needs. */
export const OLD_ETCD = find("etcd").version.startsWith("3.4.");

/** Whether the API server has ValidatingAdmissionPolicy v1, on which all guards depend. */
export const HAS_POLICIES = MINOR >= 30;
