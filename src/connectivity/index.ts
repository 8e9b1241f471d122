/** `kgctl connectivity test`: starts pods in one or several clusters, and sends real traffic between them. */
export type { CheckResult, ConnectivityReport, TestedPod } from "./report.ts";
export { type TestCluster, testConnectivity } from "./run.ts";
