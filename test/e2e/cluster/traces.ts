/** What a mesh leaves on hosts and Nodes, and what it needs of them. */
import type { LabHost } from "../../../src/lab/index.ts";
import { OWN_ANNOTATIONS, POLICY_TABLE, ROUTE_PROTOCOL } from "../../../src/mesh/index.ts";
import type { RealCluster } from "./cluster.ts";

const LOOK = [
  "ip -o link | cut -d: -f2 | cut -d@ -f1",
  "ip -4 route show table all",
  "ip rule",
  "ip -6 rule",
  `ip -6 route show table all protocol ${ROUTE_PROTOCOL}`,
  `ip -6 route show table ${POLICY_TABLE} 2>/dev/null`,
  "nft list tables",
  "cd /etc/cni/net.d",
  "grep -r .",
  "cat /opt/cni/bin/*.txt",
].join("; ");

/** What a mesh adds to a host: links, routes, rules, tables, CNI files. Kube-proxy's tables are left out: they come when it likes. */
export async function traces(host: LabHost): Promise<readonly string[]> {
  const lines = (await host.run(["sh", "-c", LOOK])).split("\n");
  return lines.filter((line) => !line.includes("kube-proxy")).sort();
}

/** Puts a file of somebody else into each folder that the mesh writes to. */
export async function putForeignFiles(host: LabHost): Promise<void> {
  const put =
    "echo foreign >/etc/cni/net.d/foreign.txt; mkdir -p /opt/cni/bin; echo foreign >/opt/cni/bin/loopback.txt";
  await host.run(["sh", "-c", put]);
}

interface NodeObject {
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
  readonly status: { readonly conditions: readonly { readonly type: string; readonly status: string }[] };
}

/** Annotations that agents write, of all nodes. */
export async function ownAnnotations(cluster: RealCluster): Promise<readonly string[]> {
  const names = (await nodesOf(cluster)).flatMap(({ metadata }) => Object.keys(metadata.annotations ?? {}));
  return names.filter((name) => OWN_ANNOTATIONS.includes(name));
}

/** Names of the nodes that take pods. */
export async function readyNodes(cluster: RealCluster): Promise<readonly string[]> {
  const isReady = ({ status }: NodeObject): boolean =>
    status.conditions.some(({ type, status: state }) => type === "Ready" && state === "True");
  return (await nodesOf(cluster)).filter(isReady).map(({ metadata }) => metadata.name);
}

async function nodesOf({ kubernetes }: RealCluster): Promise<readonly NodeObject[]> {
  return ((await kubernetes.expect("GET", "/api/v1/nodes")) as { items: readonly NodeObject[] }).items;
}
