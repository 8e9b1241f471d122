/** The diagnosis behind `kgctl doctor`: turns evidence from a cluster and its agents into findings. Pure. */
export { diagnose } from "./diagnose.ts";
export * from "./evidence.ts";
export * from "./findings.ts";
export { hostReport } from "./hosts.ts";
export { mayBeLossy } from "./packet-loss.ts";
export { attribute, bestResults, isBlackHole, isDown, Paths } from "./paths.ts";
export { silentPods } from "./pods.ts";
export { type PolicyDaemonSet, policyEnforcers } from "./policy-enforcers.ts";
export { PROBLEM_FIXES } from "./problem-fixes.ts";
export { failedTunnels, isUndecided } from "./tunnels.ts";
