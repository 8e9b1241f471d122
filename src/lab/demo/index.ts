/** The two demos: one mesh, and three joined clusters. */
export { runClustersDemo } from "./clusters.ts";
export { runDemo } from "./demo.ts";
export { terminalSteps } from "./terminal/steps.ts";
