/**
 * The per-node agent, `kg`. It watches Nodes and Peers, plans the host's state, and applies the difference.
 *
 * A reconcile with nothing to do changes nothing. Nothing is removed before the first complete list. An
 * invalid object affects only itself. The data plane keeps working while the API server or the agent is down.
 */

export { readBlockList, requestRelease } from "./host/block-list.ts";
export { cleanUp, cleanUpAndWait } from "./host/clean-up.ts";
export type { AgentOptions } from "./options.ts";
export { runAgent } from "./run.ts";
export { runTunnel } from "./wireguard/tunnel.ts";
