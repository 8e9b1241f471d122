/** What an installation needs to know about a cluster. */
import { type Address, type Prefix, parseAddress } from "../../ip/index.ts";

type Strings = Readonly<Record<string, string | undefined>>;

export interface Survey {
  /** Of the namespace kube-system. */
  readonly uid: string;
  /** Only those that run Linux. */
  readonly nodes: readonly SurveyedNode[];
  readonly daemonSets: readonly SurveyedDaemonSet[];
  /** The data of the ConfigMaps in `CONFIG_MAP_NAMES` that exist. */
  readonly configMaps: Readonly<Partial<Record<(typeof CONFIG_MAP_NAMES)[number], Strings>>>;
  /** Empty if the API does not tell. */
  readonly podRanges: readonly Prefix[];
  readonly serviceRanges: readonly Prefix[];
  /** The API server's URL in the user's kubeconfig. */
  readonly server: string;
  /** The URLs behind the Service `kubernetes`. */
  readonly endpoints: readonly string[];
}

export const CONFIG_MAP_NAMES = [
  "cilium-config",
  "cluster-info",
  "kube-proxy",
  "kubeadm-config",
  "kubeconfig-in-cluster",
] as const;

interface SurveyedDaemonSet {
  readonly metadata: SurveyedNode["metadata"] & { readonly namespace?: string };
  readonly spec: {
    readonly template: {
      readonly spec: { readonly containers: readonly { readonly args?: readonly string[] }[] };
    };
  };
}

export interface SurveyedNode {
  readonly metadata: { readonly name: string; readonly labels?: Strings; readonly annotations?: Strings };
  readonly spec?: {
    readonly podCIDR?: string;
    readonly providerID?: string;
    readonly taints?: readonly { readonly key: string }[];
  };
  readonly status?: {
    readonly addresses?: readonly { readonly type: string; readonly address: string }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
    readonly nodeInfo?: {
      readonly architecture?: string;
      readonly kubeletVersion?: string;
      readonly osImage?: string;
    };
  };
}

export function addressesOf({ status }: SurveyedNode, wanted: "InternalIP" | "ExternalIP"): Address[] {
  return (status?.addresses ?? []).flatMap(
    ({ type, address }) => (type === wanted && parseAddress(address)) || [],
  );
}

export function namesOf(nodes: readonly SurveyedNode[]): string[] {
  return nodes.map(({ metadata }) => metadata.name);
}

/** Whether a cloud controller has yet to set the Node's region and addresses. */
export function awaitsCloud({ spec }: SurveyedNode): boolean {
  return spec?.taints?.some(({ key }) => key === "node.cloudprovider.kubernetes.io/uninitialized") ?? false;
}
