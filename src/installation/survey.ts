/** Reads what an installation needs to know about a cluster. */
import { discoverNetworks, ENDPOINT_SLICES } from "../clustermesh/index.ts";
import {
  CONFIG_MAPS,
  DAEMON_SETS,
  fieldsOf,
  ignoreUnreadable,
  itemsOf,
  type KubeClient,
  NAMESPACES,
  NODES,
} from "../kube/index.ts";
import { CONFIG_MAP_NAMES, type Survey } from "./plan/survey.ts";

/** @throws KubeError */
export async function surveyCluster(client: KubeClient): Promise<Survey> {
  const [namespace, nodes, daemonSets, networks, configMaps, endpoints] = await Promise.all([
    client.get(NAMESPACES, "kube-system"),
    client.list(NODES),
    client.list(DAEMON_SETS),
    discoverNetworks(client, {}),
    Promise.all(CONFIG_MAP_NAMES.map(async (name) => [name, await readConfigMap(client, name)])),
    readEndpoints(client),
  ]);
  const rangesOf = (kind: string) => networks.flatMap((each) => (each.kind === kind ? each.prefixes : []));
  return {
    uid: namespace.metadata.uid ?? "",
    nodes: nodes.items.filter(
      ({ metadata }) => (metadata.labels?.["kubernetes.io/os"] ?? "linux") === "linux",
    ) as Survey["nodes"],
    daemonSets: daemonSets.items as unknown as Survey["daemonSets"],
    configMaps: Object.fromEntries(configMaps),
    podRanges: rangesOf("pods"),
    serviceRanges: rangesOf("services"),
    server: client.config.server,
    endpoints,
  };
}

/** Cilium may be in any namespace. */
async function readConfigMap(client: KubeClient, name: string) {
  const namespace =
    name === "cilium-config" ? undefined : name === "cluster-info" ? "kube-public" : "kube-system";
  return (await client.list(CONFIG_MAPS, { namespace, fieldSelector: `metadata.name=${name}` })).items[0]
    ?.data;
}

async function readEndpoints(client: KubeClient): Promise<string[]> {
  const slice = fieldsOf(
    await client.get(ENDPOINT_SLICES, "kubernetes", { namespace: "default" }).catch(ignoreUnreadable),
  );
  const { port } = fieldsOf(itemsOf(slice.ports)[0]);
  return itemsOf(slice.endpoints)
    .flatMap((endpoint) => itemsOf(fieldsOf(endpoint).addresses).map(String))
    .map((address) => `https://${address.includes(":") ? `[${address}]` : address}:${port}`);
}
