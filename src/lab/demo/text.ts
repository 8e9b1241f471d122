/** The text that the demo prints: its introduction, and commands to try. */
import { delimiter, dirname } from "node:path";
import { HUB_NAMESPACE } from "../control-plane/objects.ts";
import type { LabHost } from "../hosts/host.ts";
import type { Lab } from "../lab.ts";
import type { Scenario } from "../scenario/scenario.ts";
import { CLUSTER_RANGES } from "./clusters-scenario.ts";

export function demoIntroduction(scenario: Scenario): string {
  const sites = (scenario.places ?? []).map((site) => {
    const nodes = site.hosts.map((host) => host.name).join(" and ");
    const how = site.nat === undefined ? "each with a public address" : `behind NAT (${site.nat.address})`;
    return `  ${site.name}: ${nodes}, ${how}`;
  });
  const peers = (scenario.hosts ?? []).filter((host) => host.role?.kind === "peer");
  const outside = peers.map((host) => `  ${host.name}: an external peer`);
  return ["Building a mesh from:", ...sites, ...outside, ""].join("\n");
}

export interface DemoTools {
  /** Path of a recent enough kubectl, if one was found. */
  readonly kubectl: string | undefined;
  /** Path of the script that downloads kubectl. */
  readonly kubectlScript: string;
  /** Path of the program. */
  readonly kgctl: string;
}

/**
 * Commands to try while the demo is running.
 * @param secondPeer path of a manifest with a Peer named `phone`
 */
export function demoSuggestions(lab: Lab, tools: DemoTools, secondPeer: string): string {
  const { kubectl, kubectlScript, kgctl } = tools;
  return [
    "The mesh keeps running until Ctrl-C. In another terminal:",
    "",
    `  export KUBECONFIG=${lab.controlPlane.kubeconfig}`,
    `  KG=${lab.options.kg.join(" ")}`,
    kgctlLine(kgctl),
    ...kubectlLines(kubectl, kubectlScript, process.env.PATH),
    "",
    ...alignComments(kgctlCommands(lab)),
    "",
    ...alignComments(clusterCommands(lab, secondPeer)),
    "",
    ...alignComments(hostCommands(lab)),
    "",
    `  logs: ${lab.state.path}/hosts/*/kg.log`,
    "",
  ].join("\n");
}

/** This build goes first in the PATH, because a `kgctl` that is already there may be Kilo's. */
export function kgctlLine(kgctl: string): string {
  return `  export PATH=${dirname(kgctl)}${delimiter}$PATH  # for kgctl`;
}

/**
 * The lines that make `kubectl` available. A downloaded copy goes first in the PATH, because another one
 * there may be too old.
 */
export function kubectlLines(kubectl: string | undefined, script: string, path = ""): string[] {
  if (kubectl === undefined) {
    return ["", `  kubectl is not installed (or too old); ${script} downloads it and prints its path`];
  }
  const folder = dirname(kubectl);
  if (path.split(delimiter).includes(folder)) return [`  # kubectl is ${kubectl}`];
  return [`  export PATH=${folder}${delimiter}$PATH  # for kubectl`];
}

export function stoppedAgentText(node: LabHost): string {
  return [
    `kg on ${node.name} was stopped and will not be restarted. Traffic keeps flowing, but after a minute the other nodes consider it dead.`,
    ...alignComments([
      [startCommand(node), "run it again, until Ctrl-C"],
      [cleanUpCommand(node), "remove its network configuration"],
    ]),
    "",
  ].join("\n");
}

type Suggestion = readonly [command: string, comment: string];

function kgctlCommands({ nodes }: Lab): Suggestion[] {
  const [from, to] = [nodes[1], nodes.at(-1)].map((node) => node?.pods[0]?.address);
  return [
    ["kgctl status", "show the leaders, tunnels and traffic"],
    ["kgctl doctor", "look for faults; try it again after breaking something"],
    [`kgctl trace ${from} ${to}`, "show the hops between two pods"],
  ];
}

function clusterCommands(lab: Lab, secondPeer: string): Suggestion[] {
  const [first, second] = lab.nodes;
  const last = lab.nodes.findLast((node) => node.resolved.publicAddress !== undefined);
  const laptop = lab.peers[0]?.name;
  const plan = "kubectl get nodes,peers -o json | $KG plan -f -";
  return [
    ["kubectl get nodes -o wide", "list the nodes"],
    ["kubectl get peers", "list the external peers"],
    [`kubectl describe node ${first?.name}`, "show the annotations that kg published"],
    [`${plan} --hostname ${first?.name}`, `explain the configuration of ${first?.name}`],
    [`${plan} --peer ${laptop}`, "print the laptop's WireGuard config"],
    [`kubectl annotate node ${second?.name} kilo.squat.ai/leader=true`, "make it the leader of its location"],
    [
      `kubectl label node ${last?.name} --overwrite topology.kubernetes.io/region=east`,
      "move it to a new location",
    ],
    [`kubectl apply -f ${secondPeer}`, "add a second external peer"],
    [`${plan} --peer phone`, "print its WireGuard config"],
    [`kubectl delete peer ${laptop}`, "remove the laptop from the mesh"],
  ];
}

function hostCommands(lab: Lab): Suggestion[] {
  const [first, second, third] = lab.nodes;
  if (first === undefined || second === undefined || third === undefined) return [];
  const laptop = lab.peers[0];
  const [device] = first.processes("wireguard-go");
  return [
    [`nsenter -t ${laptop?.target.pid} -a ping ${second.pods[0]?.address}`, "ping a pod from the laptop"],
    [`nsenter -t ${first.target.pid} -a wg show`, `show WireGuard on ${first.name}`],
    [`kill -9 ${first.kg?.pid}`, `kill kg on ${first.name}: traffic continues, and it restarts`],
    ...(device === undefined
      ? []
      : [[`kill -9 ${device}`, "kill its wireguard-go: it recovers within seconds"] as const]),
    [`kill -TERM ${second.kg?.pid}`, `stop kg on ${second.name}, before the next two commands`],
    [cleanUpCommand(second), `remove the mesh from ${second.name}`],
    [startCommand(second), "join the mesh again"],
    [`kill -9 ${third.target.pid}`, `power-cycle ${third.name}`],
  ];
}

function startCommand(node: LabHost): string {
  return `${kgOf(node)} ${node.kgFlags.join(" ")}`;
}

function cleanUpCommand(node: LabHost): string {
  return `${kgOf(node)} clean-up ${node.kgFlags.join(" ")}`;
}

/** The command that runs `kg` in a host's namespaces. */
function kgOf(node: LabHost): string {
  return `nsenter -t ${node.target.pid} -a ${node.kgCommand.join(" ")}`;
}

/** A command longer than this gets its comment on the line above. */
const COMMENT_COLUMN = 74;

/** Formats commands with their comments aligned in a column. */
export function alignComments(suggestions: readonly Suggestion[]): string[] {
  const short = suggestions.filter(([command]) => command.length <= COMMENT_COLUMN);
  const width = Math.max(0, ...short.map(([command]) => command.length));
  return suggestions.flatMap(([command, comment]) =>
    command.length <= COMMENT_COLUMN
      ? [`  ${command.padEnd(width)}  # ${comment}`]
      : [`  # ${comment}:`, `  ${command}`],
  );
}

/** The text that the ClusterMesh demo prints. */

export function clustersIntroduction(): string {
  const { one, two, three } = CLUSTER_RANGES;
  return [
    "Building three clusters, each with its own API server and address ranges, and joining them:",
    `  one: two cloud nodes with IPv4 and IPv6, connected through their leader (granularity ${one.granularity})`,
    `  two: two nodes at home, behind NAT for IPv4 and a stateful firewall for IPv6 (granularity ${two.granularity})`,
    `  three: three nodes in two data centres with public IPv6 only, and IPv4 pods (granularity ${three.granularity})`,
    "",
  ].join("\n");
}

/** Says "other locations" because with granularity `cross`, nodes in one location have no tunnel. */
export const TUNNELS_TEXT = "WireGuard: every ★ has a tunnel to every ★ in other locations";

export const SERVICES_TEXT = `svc-X is a ClusterIP of cluster X. In place of kube-proxy, nftables rules on X's nodes forward it to the
pod on X's last node. Other clusters reach X's Services through one of its nodes, the anchor.
A dot marks a path that was not checked: from a pod to itself, or to its own cluster's Service.
`;

export function closedText(removed: string): string {
  return `The dots between cluster ${removed} and the others are paths that were checked and are now closed.`;
}

export interface ClustersSuggestions extends DemoTools {
  /** Process id of the controller. */
  readonly controller: number;
  /** Path of the ClusterMesh manifest that lists all clusters. */
  readonly fullManifest: string;
  /** Name of the cluster that was removed. */
  readonly removed: string;
}

/** Commands to try while the demo is running. */
export function clustersSuggestions(lab: Lab, suggestions: ClustersSuggestions): string {
  const { controller, fullManifest, removed, kubectl, kubectlScript, kgctl } = suggestions;
  const [hub, other] = lab.clusters;
  const mesh = `kubectl -n ${HUB_NAMESPACE}`;
  return [
    "The clusters keep running until Ctrl-C. In another terminal:",
    "",
    ...lab.clusters.map(({ name, controlPlane }) => `  ${name?.toUpperCase()}=${controlPlane.kubeconfig}`),
    `  export KUBECONFIG=$${hub?.name?.toUpperCase()}`,
    kgctlLine(kgctl),
    ...kubectlLines(kubectl, kubectlScript, process.env.PATH),
    "",
    ...alignComments([
      [`${mesh} get clustermeshes`, "list the ClusterMesh and its status"],
      ["kgctl clustermesh status --context lab", "explain that status"],
      ["kgctl status", "show the hub's tunnels, also to the other clusters"],
      [`${mesh} apply --server-side -f ${fullManifest}`, `add cluster ${removed} again`],
      [`${mesh} get clustermeshes -o yaml`, "show the full status, with skipped nodes"],
      [
        `kubectl --kubeconfig $${other?.name?.toUpperCase()} get peers`,
        "list the Peers that represent other clusters",
      ],
      [`kill -9 ${controller}`, "kill the controller: Peers stay, and it restarts"],
      [`${mesh} delete clustermesh --all`, "disconnect the clusters"],
    ]),
    "",
    ...alignComments(
      lab.nodes.map((node) => [`nsenter -t ${node.target.pid} -a`, `open a shell on ${node.name}`] as const),
    ),
    "",
    `  logs: ${lab.state.path}/hosts/*/kg.log, ${lab.state.path}/hosts/*/clustermesh.log`,
    "",
  ].join("\n");
}
