/** Builds the configuration files of containerd, the kubelet and kube-proxy. */

/** Also the sandbox image, which the kubelet never garbage-collects. */
export const BUSYBOX = "kilomesh.local/busybox:test";

export interface NodeSettings {
  readonly name: string;
  /** The internal IP. */
  readonly address: string;
  /** A second internal IP. */
  readonly address6?: string | undefined;
  /** The value of the region label. Without one, the kubelet leaves the Node's addresses to a cloud controller. */
  readonly location: string | undefined;
  readonly isControlPlane: boolean;
  readonly podRange: string;
  readonly clusterDns?: string | undefined;
  readonly proxyMode: "nftables" | "iptables";
  /** The folder that will hold the files on the host. */
  readonly folder: string;
  /** Kubeconfig contents, as is `kubeProxy`. */
  readonly kubelet: string;
  readonly kubeProxy: string;
  /** The CA for the kubelet's clients, in PEM. */
  readonly ca: string;
}

/** Returns the contents by file name. */
export function nodeFiles(node: NodeSettings): Readonly<Record<string, string>> {
  const { folder } = node;
  return {
    "ca.crt": node.ca,
    "kubelet.conf": node.kubelet,
    "kube-proxy.conf": node.kubeProxy,
    "containerd.toml": CONTAINERD,
    // Replaces the machine's resolver, which is outside the lab. Nothing listens here, so such lookups fail.
    "resolv.conf": `nameserver ${node.address}\n`,
    "kubelet.flags": kubeletFlags(node).join(" "),
    "kubelet.yaml": JSON.stringify({
      apiVersion: "kubelet.config.k8s.io/v1beta1",
      kind: "KubeletConfiguration",
      authentication: {
        anonymous: { enabled: false },
        webhook: { enabled: true },
        x509: { clientCAFile: `${folder}/ca.crt` },
      },
      authorization: { mode: "Webhook" },
      containerRuntimeEndpoint: "unix:///run/containerd/containerd.sock",
      cgroupDriver: "cgroupfs",
      resolvConf: `${folder}/resolv.conf`,
      ...(node.clusterDns && { clusterDNS: [node.clusterDns], clusterDomain: "cluster.local" }),
      // The tests cannot change the machine's cgroup version or swap.
      failCgroupV1: false,
      failSwapOn: false,
      // The machine's disk may be fuller than the default thresholds allow.
      evictionHard: { "memory.available": "50Mi", "nodefs.available": "1%", "imagefs.available": "1%" },
      imageGCHighThresholdPercent: 100,
    }),
    "kube-proxy.yaml": JSON.stringify({
      apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
      kind: "KubeProxyConfiguration",
      mode: node.proxyMode,
      clusterCIDR: node.podRange,
      hostnameOverride: node.name,
      clientConnection: { kubeconfig: `${folder}/kube-proxy.conf` },
      // Zero leaves the machine's conntrack settings unchanged.
      conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: "0s", tcpCloseWaitTimeout: "0s" },
    }),
  };
}

const CONTROL_PLANE = "node-role.kubernetes.io/control-plane";

function kubeletFlags({ name, address, address6, location, isControlPlane, folder }: NodeSettings): string[] {
  return [
    `--kubeconfig=${folder}/kubelet.conf`,
    `--hostname-override=${name}`,
    `--node-ip=${address}${address6 ? `,${address6}` : ""}`,
    location ? `--node-labels=topology.kubernetes.io/region=${location}` : "--cloud-provider=external",
    ...(isControlPlane ? [`--register-with-taints=${CONTROL_PLANE}=:NoSchedule`] : []),
  ];
}

/**
 * containerd 1.6 and 2 both read format version 2. OOM scores are restricted because lowering them needs
 * CAP_SYS_RESOURCE, which root may lack here.
 */
const CONTAINERD = `version = 2
[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = "${BUSYBOX}"
  restrict_oom_score_adj = true
  [plugins."io.containerd.grpc.v1.cri".cni]
    bin_dir = "/opt/cni/bin"
    conf_dir = "/etc/cni/net.d"
  [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
    runtime_type = "io.containerd.runc.v2"
`;
