/** The text that the ClusterMesh demo prints. */

import type { Lab } from "../lab.ts";
import { HUB_NAMESPACE } from "../mesh-of-clusters.ts";
import { CLUSTER_RANGES } from "./clusters-scenario.ts";
import { alignComments, kubectlLines } from "./text.ts";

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

export function closedText(leaver: string): string {
  return `The dots between cluster ${leaver} and the others are paths that were checked and are now closed.`;
}

export interface ClustersSuggestions {
  /** Process id of the controller. */
  readonly controller: number;
  /** Path of the ClusterMesh manifest that lists all clusters. */
  readonly everybody: string;
  /** Name of the cluster that was removed. */
  readonly leaver: string;
  /** See `DemoSuggestions`. */
  readonly kubectl: string | undefined;
  readonly kubectlScript: string;
  /** Path of the program. */
  readonly kgctl: string;
}

/** Commands to try while the demo is running. */
export function clustersSuggestions(lab: Lab, suggestions: ClustersSuggestions): string {
  const { controller, everybody, leaver, kubectl, kubectlScript, kgctl } = suggestions;
  const [hub, other] = lab.clusters;
  const mesh = `kubectl -n ${HUB_NAMESPACE}`;
  return [
    "The clusters keep running until Ctrl-C. In another terminal:",
    "",
    ...lab.clusters.map(({ name, controlPlane }) => `  ${name?.toUpperCase()}=${controlPlane.kubeconfig}`),
    `  export KUBECONFIG=$${hub?.name?.toUpperCase()}`,
    ...kubectlLines(kubectl, kubectlScript, process.env.PATH),
    "",
    ...alignComments([
      [`${mesh} get clustermeshes`, "list the ClusterMesh and its status"],
      [`${kgctl} clustermesh status --context lab`, "explain that status"],
      [`${mesh} apply --server-side -f ${everybody}`, `add cluster ${leaver} again`],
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
      lab.nodes.map((node) => [`nsenter -t ${node.site.pid} -a`, `open a shell on ${node.name}`] as const),
    ),
    "",
    `  logs: ${lab.state.path}/hosts/*/kg.log, ${lab.state.path}/hosts/*/clustermesh.log`,
    "",
  ].join("\n");
}
