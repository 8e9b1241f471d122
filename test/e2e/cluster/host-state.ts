/** Reads the state that the mesh changes on hosts and Nodes, to compare it before and after installation. */
import type { LabHost } from "../../../src/lab/index.ts";
import { OWN_ANNOTATIONS, POLICY_TABLE, ROUTE_PROTOCOL } from "../../../src/mesh/index.ts";
import type { RealCluster } from "./cluster.ts";

const DUMP_SCRIPT = [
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

/**
 * Lists a host's links, routes, rules, nftables tables and CNI files. kube-proxy's tables are omitted,
 * because they appear at an unpredictable time.
 */
export async function snapshotHost(host: LabHost): Promise<readonly string[]> {
  const lines = (await host.run(["sh", "-c", DUMP_SCRIPT])).split("\n");
  return lines.filter((line) => !line.includes("kube-proxy")).sort();
}

/** Adds an unrelated file to each folder that the mesh writes to. */
export async function putForeignFiles(host: LabHost): Promise<void> {
  const put =
    "echo foreign >/etc/cni/net.d/foreign.txt; mkdir -p /opt/cni/bin; echo foreign >/opt/cni/bin/loopback.txt";
  await host.run(["sh", "-c", put]);
}

interface NodeObject {
  readonly metadata: { readonly name: string; readonly annotations?: Readonly<Record<string, string>> };
  readonly status: { readonly conditions: readonly { readonly type: string; readonly status: string }[] };
}

/** Lists the agent-written annotations on all Nodes. */
export async function ownAnnotations(cluster: RealCluster): Promise<readonly string[]> {
  const names = (await nodesOf(cluster)).flatMap(({ metadata }) => Object.keys(metadata.annotations ?? {}));
  return names.filter((name) => OWN_ANNOTATIONS.includes(name));
}

export async function readyNodes(cluster: RealCluster): Promise<readonly string[]> {
  const isReady = ({ status }: NodeObject): boolean =>
    status.conditions.some(({ type, status: state }) => type === "Ready" && state === "True");
  return (await nodesOf(cluster)).filter(isReady).map(({ metadata }) => metadata.name);
}

async function nodesOf({ kubernetes }: RealCluster): Promise<readonly NodeObject[]> {
  return ((await kubernetes.expect("GET", "/api/v1/nodes")) as { items: readonly NodeObject[] }).items;
}
