/** Two real API servers that are ready to be joined, and kgctl to join them with. */
import { PEER_CRD } from "../../../../src/api/index.ts";
import { capturedIo } from "../../../../src/cli/framework/io.test-kit.ts";
import { runKgctl as kgctl } from "../../../../src/cli/kgctl/index.ts";
import {
  CLUSTER_MESH_CRD,
  CLUSTER_MESHES,
  type ClusterContext,
  type JoiningMember,
} from "../../../../src/clustermesh/index.ts";
import { parsePrefix } from "../../../../src/ip/index.ts";
import {
  CUSTOM_RESOURCE_DEFINITIONS,
  createKubeClient,
  type KubeObject,
  NODES,
  PEERS,
  type Resource,
  SECRETS,
  SERVICE_ACCOUNTS,
} from "../../../../src/kube/index.ts";
import { installControllerChart } from "./clustermesh-controller.ts";
import { until } from "./clustermesh-hub.ts";
import { configOf, type RealServer, startServer } from "./servers.ts";
import { HAS_POLICIES } from "./versions.ts";

/** Made once, because each call adds listeners to the standard streams. */

const RBAC = { group: "rbac.authorization.k8s.io", version: "v1" };
const ADMISSION = { group: "admissionregistration.k8s.io", version: "v1", namespaced: false };

/** The kinds of object that a join can create. */
const KINDS: readonly Resource<KubeObject>[] = [
  SERVICE_ACCOUNTS,
  SECRETS,
  PEERS,
  { ...RBAC, plural: "clusterroles", kind: "ClusterRole", namespaced: false },
  { ...RBAC, plural: "clusterrolebindings", kind: "ClusterRoleBinding", namespaced: false },
  { ...RBAC, plural: "roles", kind: "Role", namespaced: true },
  { ...RBAC, plural: "rolebindings", kind: "RoleBinding", namespaced: true },
  { ...ADMISSION, plural: "validatingadmissionpolicies", kind: "ValidatingAdmissionPolicy" },
  { ...ADMISSION, plural: "validatingadmissionpolicybindings", kind: "ValidatingAdmissionPolicyBinding" },
].filter(({ group }) => HAS_POLICIES || group !== ADMISSION.group);

/** Starts the hub `a`, without a running controller, and `b`. @param servers receives the servers to close */
export async function startMembers(servers: RealServer[]): Promise<readonly [JoiningMember, JoiningMember]> {
  const start = async () => {
    const server = await startServer();
    servers.push(server);
    return server;
  };
  const hub = await start();
  const a = await prepareMember(hub, "a", "10.1.0.0/24", "10.200.0.1/24");
  const b = await prepareMember(await start(), "b", "10.2.0.0/24", "10.200.1.1/24");
  await installControllerChart(hub);
  await a.client.create(CUSTOM_RESOURCE_DEFINITIONS, CLUSTER_MESH_CRD);
  await until("the CRDs", async () => {
    const lists = [a.client.list(CLUSTER_MESHES), a.client.list(PEERS), b.client.list(PEERS)];
    return (await Promise.allSettled(lists)).every(({ status }) => status === "fulfilled");
  });
  return [a, b];
}

async function prepareMember(
  server: RealServer,
  name: string,
  podCIDR: string,
  wireguardIP: string,
): Promise<JoiningMember> {
  const config = configOf(server);
  const client = createKubeClient({ config });
  await client.create(CUSTOM_RESOURCE_DEFINITIONS, PEER_CRD);
  const annotations = {
    "kilo.squat.ai/wireguard-ip": wireguardIP,
    "kilo.squat.ai/key": Buffer.alloc(32, name).toString("base64"),
    "kilo.squat.ai/force-endpoint": `203.0.113.${name === "a" ? 1 : 2}:51820`,
    "kilo.squat.ai/last-seen": String(Math.floor(Date.now() / 1_000)),
  };
  const spec = { podCIDR, podCIDRs: [podCIDR] };
  await client.create(NODES, { metadata: { name: `${name}1`, annotations }, spec } as KubeObject);
  const services = [parsePrefix(name === "a" ? "10.113.0.0/16" : "10.112.0.0/16")].flatMap(
    (prefix) => prefix ?? [],
  );
  return { name, client, config, server: config.server, networks: { services }, rejoin: `join ${name}` };
}

/** Lists the objects of all `KINDS` in these clusters. */
export async function listObjects(members: readonly ClusterContext[]): Promise<readonly string[]> {
  const found: string[] = [];
  for (const { name, client } of members) {
    for (const resource of KINDS) {
      const { items } = await client.list(resource);
      found.push(
        ...items.map(({ metadata }) => `${name} ${resource.kind} ${metadata.namespace}/${metadata.name}`),
      );
    }
  }
  return found.sort();
}

/** Runs kgctl and returns its exit code followed by its output. */
export async function runCommand(args: readonly string[]): Promise<string> {
  const { io, output } = capturedIo();
  return `${await kgctl(args, io)} ${output.all}`;
}

export function kubeconfigOf(members: readonly ClusterContext[]): string {
  const base64 = (text: string | undefined) => Buffer.from(text ?? "").toString("base64");
  const entries = members.map(({ name, config }) => {
    const { ca, certificate, key } = config.credentials();
    const cluster = { server: config.server, "certificate-authority-data": base64(ca) };
    const user = { "client-certificate-data": base64(certificate), "client-key-data": base64(key) };
    return { name, cluster, user, context: { cluster: name, user: name } };
  });
  return JSON.stringify({
    clusters: entries.map(({ name, cluster }) => ({ name, cluster })),
    users: entries.map(({ name, user }) => ({ name, user })),
    contexts: entries.map(({ name, context }) => ({ name, context })),
  });
}
