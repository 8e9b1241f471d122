/** Resolves the operands of `kgctl trace` to pods, nodes, Peers and addresses. */
import { containsAddress, parseAddress } from "../ip/index.ts";
import { fieldsOf, isNotFound, type KubeClient, PODS } from "../kube/index.ts";
import { type PlanInput, quoted } from "../mesh/index.ts";
import type { Terminal, TracedMesh } from "../mesh/trace/index.ts";
import { didYouMean, InputError } from "../runtime/index.ts";
import { readNetworks } from "./networks.ts";

export interface Cluster {
  readonly client: KubeClient;
  readonly input: PlanInput;
  readonly mesh: TracedMesh;
}

/** Undefined if the text has none of the known forms. @throws InputError, KubeError */
export async function resolveTerminal(text: string, cluster: Cluster): Promise<Terminal | undefined> {
  const { client, input, mesh } = cluster;
  const address = parseAddress(text);
  if (address !== undefined) {
    const { services } = await readNetworks(client, input);
    if (services.some((range) => containsAddress(range, address)))
      throw refusal(`${text} is a Service address, which the service proxy replaces; name one of its pods`);
    return mesh.addressTerminal(address);
  }
  const [, kind, name] = /^(?:(node|peer)s?\/)?([^/]+)$/.exec(text) ?? [];
  if (name !== undefined) return namedTerminal(kind, name, cluster);
  const [, namespace, pod] = /^(?:pods?\/|(?!pods?\/))([a-z0-9-]+)\/([a-z0-9][a-z0-9.-]*)$/.exec(text) ?? [];
  if (namespace !== undefined && pod !== undefined) return podTerminal(namespace, pod, cluster);
  return undefined;
}

export function namedTerminal(
  kind: string | undefined,
  name: string,
  { input, mesh }: Omit<Cluster, "client">,
): Terminal {
  const node = kind === "peer" ? undefined : mesh.nodeTerminal(name);
  const peer = kind === "node" ? undefined : mesh.peerTerminal(name);
  if (node !== undefined && peer !== undefined)
    throw refusal(`both a Node and a Peer are named ${name}; write node/${name} or peer/${name}`);
  const found = node ?? peer;
  if (found?.addresses.length === 0) throw refusal(mesh.problemWith(found) ?? `${name} has no address`);
  if (found !== undefined) return found;
  const known = [...(kind === "peer" ? [] : input.nodes), ...(kind === "node" ? [] : input.peers)];
  const hint = didYouMean(
    name,
    known.map(({ metadata }) => metadata.name),
  );
  const what = kind === undefined ? "Node or Peer" : kind === "node" ? "Node" : "Peer";
  const forPods = kind === undefined && hint === "" ? "; for a pod, write NAMESPACE/NAME" : "";
  throw refusal(`no ${what} is named ${quoted(name)}${hint}${forPods}`);
}

async function podTerminal(namespace: string, name: string, { client, mesh }: Cluster): Promise<Terminal> {
  const pod = await client.get(PODS, name, { namespace }).catch(async (error: unknown) => {
    if (!isNotFound(error)) throw error;
    const { items } = await client.list(PODS, { namespace }).catch(() => ({ items: [] }));
    const hint = didYouMean(
      name,
      items.map(({ metadata }) => metadata.name),
    );
    throw refusal(`namespace ${namespace} has no pod named ${name}${hint}`);
  });
  const { nodeName, hostNetwork } = fieldsOf(pod.spec);
  const { phase, podIP, podIPs } = fieldsOf(pod.status);
  const fullName = `${namespace}/${name}`;
  // A pod that has ended keeps its address in its status, although another pod may have it by now.
  if (phase === "Succeeded" || phase === "Failed") throw refusal(`pod ${fullName} has ended`);
  const texts = Array.isArray(podIPs) ? podIPs.map((entry) => fieldsOf(entry).ip) : [podIP];
  const addresses = texts.flatMap((text) => parseAddress(String(text)) ?? []);
  if (typeof nodeName !== "string" || addresses.length === 0)
    throw refusal(`pod ${fullName} has no address yet`);
  const node = mesh.nodeTerminal(nodeName);
  if (node === undefined) throw refusal(`the Node of pod ${fullName}, ${nodeName}, does not exist`);
  if (hostNetwork === true) return { ...node, addresses };
  return { kind: "pod", name: fullName, addresses, node: nodeName };
}

export function refusal(reason: string): InputError {
  return new InputError(`cannot trace: ${reason}`);
}
