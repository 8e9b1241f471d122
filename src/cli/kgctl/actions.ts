/** The code of kgctl's commands. Each is initialized only when it is used. */
import { type Command, version } from "../framework/command.ts";
import { type Actions, COMMANDS, type CommandName } from "./commands.ts";

export const ACTIONS: Actions = {
  status: async () => (await import("./status/index.ts")).status,
  doctor: async () => (await import("./doctor/index.ts")).doctor,
  trace: async () => (await import("./trace/index.ts")).trace,
  graph: async () => (await import("./graph/index.ts")).graph,
  dashboard: async () => (await import("./dashboard.ts")).dashboard,
  connect: async () => (await import("./connect/index.ts")).connect,
  "peer add": async () => (await import("./peer/index.ts")).add,
  "peer list": async () => (await import("./peer/index.ts")).list,
  "peer remove": async () => (await import("./peer/index.ts")).remove,
  "showconf node": async () => (await import("./showconf/index.ts")).node,
  "showconf peer": async () => (await import("./showconf/index.ts")).peer,
  "blocked list": async () => (await import("./blocked.ts")).list,
  "blocked release": async () => (await import("./blocked.ts")).release,
  "clustermesh join": async () => (await import("./join.ts")).join,
  "clustermesh leave": async () => (await import("./leave.ts")).leave,
  "clustermesh status": async () => (await import("./clustermesh-status.ts")).status,
  "service export": async () => (await import("./service/index.ts")).exportService,
  "service unexport": async () => (await import("./service/index.ts")).unexport,
  "service list": async () => (await import("./service/index.ts")).list,
  "meshmesh status": async () => (await import("./meshmesh/index.ts")).status,
  "meshmesh doctor": async () => (await import("./meshmesh/index.ts")).doctor,
  "meshmesh plan": async () => (await import("./meshmesh/index.ts")).plan,
  "meshmesh leave": async () => (await import("./meshmesh/index.ts")).leave,
  "meshmesh evict": async () => (await import("./meshmesh/index.ts")).evict,
  "meshmesh keyring": async () => (await import("./meshmesh/index.ts")).keyring,
  "migrate check": async () => (await import("./migrate/index.ts")).check,
  "migrate nodes": async () => (await import("./migrate/index.ts")).nodes,
  "migrate back": async () => (await import("./migrate/index.ts")).back,
  check: async () => (await import("./check.ts")).check,
  "clean-up": async () => (await import("./clean-up.ts")).cleanUp,
  completion: async () => (await import("./completion.ts")).completion,
  version: async () => version,
};

export function loadKgctlCommands(): Promise<Command[]> {
  const names = Object.keys(COMMANDS) as CommandName[];
  return Promise.all(
    names.map(async (name) => ({ ...(await ACTIONS[name]()), name, summary: COMMANDS[name] })),
  );
}
