/**
 * Installs the charts for `kgctl install`, `upgrade`, `uninstall` and `clustermesh join`. `survey` reads a cluster,
 * `plan/` chooses the values for it, and Helm makes the changes.
 */
export { AGENTS, controllerInstallation, controllerRemoval } from "./controller.ts";
export { Helm, type Release } from "./helm.ts";
export { imageValues, type Proposal, propose, valueAt } from "./plan/choices.ts";
export { type NodeAnnotation, proposeAnnotations } from "./plan/locations.ts";
export { waitForAgents } from "./rollout.ts";
export { surveyCluster } from "./survey.ts";
