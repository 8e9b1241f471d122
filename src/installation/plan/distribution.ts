/** Recognises the Kubernetes distribution, and finds the addresses that it uses. */
import { type Prefix, parsePrefix } from "../../ip/index.ts";
import { addressesOf, type Survey, type SurveyedNode } from "./survey.ts";

export type Distribution = "k3s" | "RKE2" | "k0s" | "Talos" | "kubeadm" | "unknown";

export function distributionOf({ nodes, configMaps }: Survey): Distribution {
  const has = (field: "kubeletVersion" | "osImage", text: string) =>
    nodes.some(({ status }) => status?.nodeInfo?.[field]?.includes(text));
  if (has("kubeletVersion", "+k3s")) return "k3s";
  if (has("kubeletVersion", "+rke2")) return "RKE2";
  if (has("kubeletVersion", "+k0s")) return "k0s";
  if (has("osImage", "Talos")) return "Talos";
  return configMaps["kubeadm-config"] ? "kubeadm" : "unknown";
}

/**
 * The command line of a node of k3s or RKE2, including its configuration file. Each value is a word of its own:
 * https://github.com/k3s-io/k3s/blob/main/pkg/nodeconfig/nodeconfig.go
 */
function argumentsOf({ metadata: { annotations = {} } }: SurveyedNode): string[] {
  try {
    const words: unknown = JSON.parse(
      annotations["k3s.io/node-args"] ?? annotations["rke2.io/node-args"] ?? "[]",
    );
    return Array.isArray(words) ? words.map(String) : [];
  } catch {
    return [];
  }
}

function valuesOf(words: readonly string[], flag: string): string[] {
  return words.filter((_, index) => words[index - 1] === flag);
}

/** The values of a flag on a server of k3s or RKE2. Undefined if no Node is such a server. */
export function serverFlag({ nodes }: Survey, flag: string): string[] | undefined {
  const server = nodes.map(argumentsOf).find(([command]) => command === "server");
  return server && valuesOf(server, flag);
}

export function serviceRangesOf(survey: Survey): readonly Prefix[] {
  if (survey.serviceRanges.length > 0) return survey.serviceRanges;
  const kubeadm = /\bserviceSubnet: *"?([^\s"]+)/.exec(
    survey.configMaps["kubeadm-config"]?.ClusterConfiguration ?? "",
  );
  const flag = serverFlag(survey, "--service-cidr");
  const text = kubeadm?.[1] ?? (flag && (flag.join() || "10.43.0.0/16")) ?? "";
  return text.split(",").flatMap((each) => parsePrefix(each) ?? []);
}

/** How the agents reach the API server without the mesh. */
export interface ApiAddress {
  readonly server: string;
  /** Where it was found, for people. */
  readonly source: string;
  /** A kubeconfig in kube-system that the distribution keeps up to date. */
  readonly kubeconfig?: { readonly configMap: string; readonly key: string };
}

const KUBECONFIGS = [
  { configMap: "kube-proxy", key: "kubeconfig.conf" },
  { configMap: "kubeconfig-in-cluster", key: "kubeconfig" },
] as const;

export function apiAddressOf(survey: Survey, distribution: Distribution): ApiAddress | undefined {
  const serverIn = (text = "") => /\bserver"?: *"?(https:\/\/[^\s",}]+)/.exec(text)?.[1];
  const local =
    distribution === "k3s" || distribution === "RKE2" ? localServer(survey, distribution) : undefined;
  // A loopback address leads to the user's machine, and a path to a proxy such as Rancher's.
  const isDirect = /^https:\/\/(?!localhost\b|127\.|0\.0\.0\.0|\[::1\])[^/]+\/?$/.test(survey.server);
  const candidates: readonly (Omit<ApiAddress, "server"> & { server: string | undefined })[] = [
    { server: local, source: `${distribution} serves it on every node` },
    // Talos runs a load balancer for the API server on each node:
    // https://docs.siderolabs.com/kubernetes-guides/advanced-guides/kubeprism
    ...(distribution === "Talos" ? [{ server: "https://localhost:7445", source: "KubePrism" }] : []),
    ...KUBECONFIGS.map((kubeconfig) => ({
      server: serverIn(survey.configMaps[kubeconfig.configMap]?.[kubeconfig.key]),
      source: `from the ConfigMap ${kubeconfig.configMap}`,
      kubeconfig,
    })),
    {
      server: serverIn(survey.configMaps["cluster-info"]?.kubeconfig),
      source: "from the ConfigMap cluster-info",
    },
    {
      server: isDirect ? survey.server : undefined,
      source: "from your kubeconfig; every node must reach it",
    },
    { server: survey.endpoints[0], source: "from the Service kubernetes; every node must reach it" },
  ];
  return candidates.find((each): each is ApiAddress => each.server !== undefined);
}

/**
 * The API server's loopback address, if it is the same on all nodes. An agent has a load balancer there, which
 * RKE2 puts one port lower: https://github.com/k3s-io/k3s/blob/main/pkg/agent/proxy/apiproxy.go
 */
function localServer(survey: Survey, distribution: "k3s" | "RKE2"): string | undefined {
  const urls = survey.nodes.map((node) => {
    const words = argumentsOf(node);
    const portOf = (flag: string, fallback: number) => Number(valuesOf(words, flag).at(-1) ?? fallback);
    const isServer = words[0] === "server" && !words.includes("--disable-apiserver");
    const port = isServer ? portOf("--https-listen-port", 6443) + 1 : portOf("--lb-server-port", 6444);
    const first = isServer ? serviceRangesOf(survey)[0] : addressesOf(node, "InternalIP")[0];
    return `https://${first?.family === 6 ? "[::1]" : "127.0.0.1"}:${distribution === "RKE2" ? port - 1 : port}`;
  });
  return new Set(urls).size === 1 ? urls[0] : undefined;
}
