/** Finds the pod network that a cluster already has, and whether Kilomesh can run beside it. */
import { type Distribution, serverFlag } from "./distribution.ts";
import type { Survey } from "./survey.ts";

export interface PodNetwork {
  readonly name: string;
  /** The chart value `cni.compatibility`. */
  readonly compatibility?: "flannel" | "cilium" | undefined;
  /** Why Kilomesh cannot run beside it. */
  readonly refusal?: string | undefined;
}

/** By the name of their DaemonSet. Canal comes first, because it contains flannel. */
const UNSUPPORTED: Readonly<Record<string, RegExp>> = {
  Canal: /^(rke2-)?canal$/,
  Calico: /^calico-node$/,
  "kube-router": /^kube-router$/,
  "Weave Net": /^weave-net$/,
  Antrea: /^antrea-agent$/,
  kindnet: /^kindnet$/,
  "OVN-Kubernetes": /^ovnkube-node$/,
  "Kube-OVN": /^kube-ovn-cni$/,
  "the Amazon VPC CNI": /^aws-node$/,
  "Azure CNI": /^azure-(cns|cni.*)$/,
  "GKE's network": /^a?netd$/,
};

const WITHOUT_CNI: Partial<Record<Distribution, string>> = {
  k3s: " (--flannel-backend=none)",
  RKE2: " (cni: none)",
  k0s: " (spec.network.provider: custom)",
  Talos: " (cluster.network.cni.name: none)",
};

export function podNetworkOf(survey: Survey, distribution: Distribution): PodNetwork | undefined {
  const names = survey.daemonSets
    // With this flag, kube-router only enforces NetworkPolicies.
    .filter(
      ({ spec }) => !spec.template.spec.containers.some(({ args }) => args?.includes("--run-router=false")),
    )
    .map(({ metadata }) => metadata.name);
  const has = (pattern: RegExp) => names.some((name) => pattern.test(name));
  const [other] = Object.entries(UNSUPPORTED).find(([, pattern]) => has(pattern)) ?? [];
  if (other !== undefined) {
    const refusal = `its pod network is ${other}, and Kilomesh runs only alone, or beside flannel or Cilium. Set the cluster up without a CNI${WITHOUT_CNI[distribution] ?? ""}`;
    return { name: other, refusal };
  }
  if (has(/^cilium$/)) return { name: "Cilium", compatibility: "cilium", refusal: ciliumRefusal(survey) };

  const announced = survey.nodes
    .map(({ metadata }) => metadata.annotations?.["flannel.alpha.coreos.com/backend-type"])
    .find(Boolean);
  // flannel's annotations outlive it, so they count only if nothing else tells.
  const flag = distribution === "k3s" ? serverFlag(survey, "--flannel-backend") : [];
  const builtIn =
    flag === undefined ? announced : distribution === "k3s" ? (flag.at(-1) ?? "vxlan") : undefined;
  const backend = has(/^(kube-)?flannel(-ds.*)?$/) ? (announced ?? "vxlan") : builtIn;
  if (backend === undefined || backend === "none") return undefined;
  const refusal = `flannel uses the backend ${backend}, and Kilomesh runs only beside vxlan. Change the backend, or remove flannel${WITHOUT_CNI[distribution] ?? ""}`;
  return { name: "flannel", compatibility: "flannel", refusal: backend === "vxlan" ? undefined : refusal };
}

function ciliumRefusal({ configMaps }: Survey): string | undefined {
  const { ipam = "cluster-pool", "enable-bpf-masquerade": masquerade } = configMaps["cilium-config"] ?? {};
  if (ipam !== "kubernetes")
    return `Cilium's IPAM mode is ${ipam}, and Kilomesh needs Cilium's value ipam.mode=kubernetes`;
  return masquerade === "true" ? "Kilomesh needs Cilium's value bpf.masquerade=false" : undefined;
}
