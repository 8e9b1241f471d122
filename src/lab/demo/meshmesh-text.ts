/** The text that the meshmesh demo prints. */
import type { CheckedLink, MeshCluster, MeshClusterSpec } from "../meshmesh/index.ts";
import { textTable } from "./terminal/tables.ts";
import { alignComments, type DemoTools, kgctlLine, kubectlLines } from "./text.ts";

export function meshmeshIntroduction(clusters: readonly MeshClusterSpec[]): string {
  return [
    "Building three Cilium-like clusters with a shared CA, which kg meshmesh will connect:",
    ...clusters.map(({ name, id, address }) => `  ${name}: cluster ID ${id}, load balancers at ${address}`),
    "Each has a real API server, and an etcd set up like that of clustermesh-apiserver. Cilium does not run.",
    "",
  ].join("\n");
}

export const PROOF_TEXT = `Each row is a connection from that cluster's host, with the files that Cilium would mount from the Secrets.
It logs in to the other cluster's etcd over TLS and reads its cluster config.
`;

export function linkTable(links: readonly CheckedLink[]): string {
  const rows = links.map(({ from, cluster, endpoint = "-", alias = "-", id, error }) => [
    `${from} -> ${cluster}`,
    endpoint,
    alias,
    error === undefined ? `ok: cluster ID ${id}` : `down: ${error.replace(/^cannot call [^:]*: /, "")}`,
  ]);
  return textTable(["link", "endpoint", "host alias", "result"], rows);
}

/** Commands to try while the demo is running. They are for the first of the clusters. */
export function meshmeshSuggestions(
  clusters: readonly MeshCluster[],
  stateFolder: string,
  { kubectl, kubectlScript, kgctl }: DemoTools,
): string {
  const [own, other] = clusters;
  if (own === undefined || other === undefined) return "";
  const inOther = `--kubeconfig $${other.name.toUpperCase()}`;
  const system = "kubectl -n kube-system";
  return [
    "The clusters keep running until Ctrl-C. In another terminal:",
    "",
    ...clusters.map(({ name, kubeconfig }) => `  ${name.toUpperCase()}=${kubeconfig}`),
    `  export KUBECONFIG=$${own.name.toUpperCase()}`,
    kgctlLine(kgctl),
    ...kubectlLines(kubectl, kubectlScript, process.env.PATH),
    "",
    ...alignComments([
      ["kgctl meshmesh status", `show the mesh as ${own.name} sees it`],
      ["kgctl meshmesh doctor", "look for faults; try it again after breaking something"],
      ["kgctl meshmesh plan", "compare Cilium's configuration with the records"],
      ["kgctl meshmesh keyring list", "show which clusters have which gossip key"],
      [`${system} get events`, "list the joins, departures and problems"],
      [
        `${system} get secret cilium-kvstoremesh -o jsonpath={.data.${other.name}} | base64 -d`,
        `print the entry for ${other.name}`,
      ],
      [
        `${system} patch configmap cilium-config -p '{"data":{"routing-mode":"native"}}'`,
        "change a setting that must be the same in all clusters",
      ],
      [`kgctl meshmesh leave ${inOther}`, `take ${other.name} out of the mesh`],
      [`kgctl meshmesh leave --undo ${inOther}`, "bring it back"],
      [`kill -9 ${own.process?.pid}`, "kill kg meshmesh: the entries stay, and it restarts"],
      [`kill -9 ${other.host.target.pid}`, `power off ${other.name} for good`],
      [`kgctl meshmesh evict ${other.name}`, "evict it, once the status shows it as unreachable"],
    ]),
    "",
    ...alignComments(
      clusters.map(
        ({ name, host }) => [`nsenter -t ${host.target.pid} -a`, `open a shell on ${name}`] as const,
      ),
    ),
    "",
    `  logs: ${stateFolder}/hosts/*/meshmesh.log`,
    "",
  ].join("\n");
}
