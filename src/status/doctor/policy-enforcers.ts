/** Recognises the programs that enforce NetworkPolicies. The API has no field for that, so this goes by their names. */
import { FAMILIES, type Family } from "../../ip/index.ts";

export interface PolicyEnforcer {
  readonly name: string;
  /** Whether it filters the packets between pods on a bridge only with bridge netfilter. */
  readonly needsBridgeNetfilter: boolean;
  /** The families that it filters, as far as that is known. */
  readonly families: readonly Family[];
  /** `namespace/name`. Undefined if it is part of the distribution. */
  readonly daemonSet?: string | undefined;
  readonly unreadyPods: number;
}

interface Cluster {
  readonly nodes: readonly {
    readonly metadata: { readonly annotations?: Readonly<Record<string, string | undefined>> | undefined };
  }[];
  readonly daemonSets: readonly PolicyDaemonSet[];
}

export interface PolicyDaemonSet {
  readonly metadata: { readonly name: string; readonly namespace?: string | undefined };
  readonly spec?: { readonly template?: { readonly spec?: { readonly containers?: readonly Container[] } } };
  readonly status?: { readonly numberUnavailable?: number };
}

interface Container {
  readonly name?: string;
  readonly command?: readonly string[];
  readonly args?: readonly string[];
}

/** By the name of a DaemonSet or of one of its containers. */
const ENFORCERS: Readonly<Record<string, RegExp>> = {
  "kube-router": /^kube-router$/,
  "kube-network-policies": /^kube-network-policies$/,
  Cilium: /^(cilium|cilium-agent|anetd)$/,
  Calico: /^(calico-node|(rke2-)?canal)$/,
  Antrea: /^antrea-agent$/,
  "Weave Net": /^weave-npc$/,
  kindnet: /^kindnet$/,
  "OVN-Kubernetes": /^ovnkube-node$/,
  "Kube-OVN": /^kube-ovn-cni$/,
  "Azure NPM": /^azure-npm$/,
};

export function policyEnforcers({ nodes, daemonSets }: Cluster): PolicyEnforcer[] {
  // k3s embeds kube-router's controller, which stays on with --flannel-backend=none. The annotation is a JSON array.
  const k3s = nodes.flatMap(({ metadata }) => metadata.annotations?.["k3s.io/node-args"] ?? []);
  const isInK3s =
    k3s.length > 0 && !k3s.some((words) => /"--disable-network-policy"(?!,"false")/.test(words));
  return [
    ...(isInK3s ? [{ name: "k3s", needsBridgeNetfilter: true, families: FAMILIES, unreadyPods: 0 }] : []),
    ...daemonSets.flatMap((daemonSet) => enforcerIn(daemonSet) ?? []),
  ];
}

function enforcerIn({ metadata, spec, status }: PolicyDaemonSet): PolicyEnforcer | undefined {
  const containers = spec?.template?.spec?.containers ?? [];
  const names = [metadata, ...containers].map(({ name = "" }) => name);
  const [name] =
    Object.entries(ENFORCERS).find(([, pattern]) => names.some((each) => pattern.test(each))) ?? [];
  const flags = containers.flatMap(({ command = [], args = [] }) => [...command, ...args]);
  if (name === undefined || flags.includes("--run-firewall=false")) return undefined;
  const filters = (family: Family) =>
    family === 4
      ? !flags.includes("--enable-ipv4=false")
      : flags.some((flag) => /^--enable-ipv6(=true)?$/.test(flag));
  return {
    name,
    needsBridgeNetfilter: name === "kube-router" || name === "kube-network-policies",
    families: name === "kube-router" ? FAMILIES.filter(filters) : FAMILIES,
    daemonSet: `${metadata.namespace}/${metadata.name}`,
    unreadyPods: status?.numberUnavailable ?? 0,
  };
}
