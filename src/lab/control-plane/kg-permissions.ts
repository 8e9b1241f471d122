/** What `kg` may do in a lab with a real API server: what its chart gives it. Pure. */
import { AGENT_ACCESS } from "../../api/index.ts";
import { allowEverywhere, allowIn, type Permission } from "./rbac.ts";

/** The group of all agents. */
export const AGENTS = "kilomesh:agents";

export const KG_PERMISSIONS: readonly Permission[] = AGENT_ACCESS.flatMap(({ name, namespace, rules }) =>
  namespace === undefined ? allowEverywhere(AGENTS, name, rules) : allowIn(namespace, AGENTS, name, rules),
);
