/** The names of kgctl's commands. They are apart from the code, which the list of commands does not need. */
import type { Action } from "../framework/command.ts";

export const GROUPS: Readonly<Record<string, string>> = {
  connectivity: "Test the network with real pods",
  peer: "Add, list and remove laptops, phones and other machines",
  showconf: "Print WireGuard configurations",
  blocked: "List and release the ranges that stay blocked after a Node is deleted",
  clustermesh: "Join clusters into one network, and show its status",
  service: "Share Services between joined clusters",
  meshmesh: "Inspect and operate a Cilium ClusterMesh that `kg meshmesh` configures",
  migrate: "Replace Kilo node by node, or go back to it",
};

/** Summaries by name, in the order of the help. */
export const COMMANDS = {
  install: "Install Kilomesh in a cluster, with values that suit it",
  upgrade: "Upgrade Kilomesh, and keep its values",
  uninstall: "Remove Kilomesh from a cluster and its nodes",
  status: "Show locations, leaders, Peers and tunnels",
  doctor: "Find what is wrong with the mesh, and how to fix it",
  "connectivity test": "Send real traffic between test pods, Services and nodes",
  trace: "Show the planned hops between two pods, nodes or addresses",
  graph: "Draw the topology",
  dashboard: "Serve a live map of the mesh to a browser on this machine",
  connect: "Connect this machine to the mesh",
  "peer add": "Create a Peer, and print its WireGuard configuration",
  "peer list": "List the Peers",
  "peer remove": "Delete Peers",
  "showconf node": "Print the WireGuard configuration of a leader",
  "showconf peer": "Print the WireGuard configuration of a Peer",
  "blocked list": "List the ranges that are blocked because no live node has them",
  "blocked release": "Stop blocking pod ranges of deleted Nodes",
  "clustermesh join": "Add clusters to a mesh",
  "clustermesh leave": "Remove clusters from a mesh, and delete what join created",
  "clustermesh status": "Show connections, Services, skipped nodes and credential expiry",
  "service export": "Make a Service reachable by name from the other clusters",
  "service unexport": "Stop exporting a Service from this cluster",
  "service list": "List the exported and imported Services",
  "meshmesh status": "Show the clusters of the mesh, and the state of each link",
  "meshmesh doctor": "Find why clusters are not connected, and how to fix it",
  "meshmesh plan": "Show what would change in Cilium's configuration, and why",
  "meshmesh leave": "Take this cluster out of the mesh",
  "meshmesh evict": "Remove a lost cluster from the mesh for good",
  "meshmesh keyring": "Generate, list and rotate the gossip keys",
  "migrate check": "Check a Kilo installation, and translate it to chart values",
  "migrate nodes": "Move nodes from Kilo to Kilomesh",
  "migrate back": "Move nodes back to Kilo",
  check: "Check that the agent on every node is ready",
  "clean-up": "Remove the mesh from every node, before uninstalling",
  completion: "Print a shell completion script",
  version: "Print the version",
} as const;

export type CommandName = keyof typeof COMMANDS;

export type Actions = Readonly<Record<CommandName, () => Promise<Action>>>;

/** Flags without a value that may precede the command's last word. */
const SWITCHES = ["-h", "--help", "--version", "--as-peer", "-A", "--all-namespaces", "--wait"];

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
  const name = words.join(" ");
  return { words, others, command: Object.hasOwn(COMMANDS, name) ? (name as CommandName) : undefined };
}
