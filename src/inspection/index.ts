/**
 * Reads a running installation from outside, through the Kubernetes API, for kgctl, the dashboard and the VPN
 * client. This level reads the mesh as input for the planner. The folders have their own `index.ts`, so that a
 * command initializes only what it uses.
 */
export * from "./installation.ts";
export * from "./mesh.ts";
export * from "./networks.ts";
export * from "./terminals.ts";
