/** kgctl's commands. Each is loaded only when it is used, so that help and completion start quickly. */
import { type Action, type Command, version } from "../framework/command.ts";

export interface LazyCommand extends Pick<Command, "name" | "summary"> {
  load(): Promise<Action>;
}

export const GROUPS: Readonly<Record<string, string>> = {
  peer: "Add, list and remove laptops, phones and other machines",
  showconf: "Print WireGuard configurations",
  clustermesh: "Join clusters into one network, and show its status",
};

/** In the order of the help. */
export const COMMANDS: readonly LazyCommand[] = [
  {
    name: "status",
    summary: "Show locations, leaders, Peers and tunnels",
    load: async () => (await import("./status/index.ts")).status,
  },
  {
    name: "doctor",
    summary: "Find what is wrong with the mesh, and how to fix it",
    load: async () => (await import("./doctor/index.ts")).doctor,
  },
  {
    name: "trace",
    summary: "Show the planned hops between two pods, nodes or addresses",
    load: async () => (await import("./trace/index.ts")).trace,
  },
  {
    name: "graph",
    summary: "Draw the topology",
    load: async () => (await import("./graph/index.ts")).graph,
  },
  {
    name: "connect",
    summary: "Connect this machine to the mesh",
    load: async () => (await import("./connect/index.ts")).connect,
  },
  {
    name: "peer add",
    summary: "Create a Peer, and print its WireGuard configuration",
    load: async () => (await import("./peer/index.ts")).add,
  },
  {
    name: "peer list",
    summary: "List the Peers",
    load: async () => (await import("./peer/index.ts")).list,
  },
  {
    name: "peer remove",
    summary: "Delete Peers",
    load: async () => (await import("./peer/index.ts")).remove,
  },
  {
    name: "showconf node",
    summary: "Print the WireGuard configuration of a leader",
    load: async () => (await import("./showconf/index.ts")).node,
  },
  {
    name: "showconf peer",
    summary: "Print the WireGuard configuration of a Peer",
    load: async () => (await import("./showconf/index.ts")).peer,
  },
  {
    name: "clustermesh join",
    summary: "Add clusters to a mesh",
    load: async () => (await import("./join.ts")).join,
  },
  {
    name: "clustermesh leave",
    summary: "Remove clusters from a mesh, and delete what join created",
    load: async () => (await import("./leave.ts")).leave,
  },
  {
    name: "clustermesh status",
    summary: "Show connections, skipped nodes and credential expiry",
    load: async () => (await import("./clustermesh-status.ts")).status,
  },
  {
    name: "check",
    summary: "Check that the agent on every node is ready",
    load: async () => (await import("./check.ts")).check,
  },
  {
    name: "clean-up",
    summary: "Remove the mesh from every node, before uninstalling",
    load: async () => (await import("./clean-up.ts")).cleanUp,
  },
  {
    name: "completion",
    summary: "Print a shell completion script",
    load: async () => (await import("./completion.ts")).completion,
  },
  { ...version, load: async () => version },
];

export function loadKgctlCommands(): Promise<Command[]> {
  return Promise.all(COMMANDS.map(async ({ name, summary, load }) => ({ ...(await load()), name, summary })));
}

/** Flags without a value that may precede the command's last word. */
const SWITCHES = ["-h", "--help", "--version", "--as-peer"];

/**
 * Separates the words that name a command from the other arguments. Like cobra, which Kilo's kgctl uses, it
 * assumes that an unknown flag takes a value. `words` may name a group, or nothing that exists.
 */
export function splitCommand(args: readonly string[]) {
  const words: string[] = [];
  const others: string[] = [];
  let isValue = false;
  for (const arg of args) {
    const expectsWord = words.length === 0 || Object.hasOwn(GROUPS, words.join(" "));
    const isFlag = arg.startsWith("-");
    (expectsWord && !isFlag && !isValue ? words : others).push(arg);
    isValue = !isValue && /^(--[^=]+|-.)$/.test(arg) && !SWITCHES.includes(arg);
  }
  return { words, others, command: COMMANDS.find(({ name }) => name === words.join(" ")) };
}
