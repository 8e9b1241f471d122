/** The configurations of a node's programs. Pure. */

/** The image that holds each pod's namespaces; the kubelet never removes it. */
export const BUSYBOX = "kilomesh.local/busybox:test";

export interface NodeSettings {
  readonly name: string;
  /** Its internal IP. */
  readonly address: string;
  /** Where it lies: its region label. */
  readonly location: string;
  readonly isControlPlane: boolean;
  readonly podRange: string;
  readonly proxyMode: "nftables" | "iptables";
  /** Folder of these files on the host. */
  readonly folder: string;
  /** Texts of kubeconfigs. */
  readonly kubelet: string;
  readonly kubeProxy: string;
  /** PEM text of who signs clients of the kubelet. */
  readonly ca: string;
}

/** File name → text. */
export function nodeFiles(node: NodeSettings): Readonly<Record<string, string>> {
  const { folder } = node;
  return {
    "ca.crt": node.ca,
    "kubelet.conf": node.kubelet,
    "kube-proxy.conf": node.kubeProxy,
    "containerd.toml": CONTAINERD,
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
      // Both are about the machine, which is not ours to change.
      failCgroupV1: false,
      failSwapOn: false,
      // The machine's disk may be fuller than a kubelet likes.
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
      // Zero leaves the machine's connection tracking as it is.
      conntrack: { maxPerCore: 0, min: 0, tcpEstablishedTimeout: "0s", tcpCloseWaitTimeout: "0s" },
    }),
  };
}

const CONTROL_PLANE = "node-role.kubernetes.io/control-plane";

function kubeletFlags({ name, address, location, isControlPlane, folder }: NodeSettings): string[] {
  return [
    `--kubeconfig=${folder}/kubelet.conf`,
    `--hostname-override=${name}`,
    `--node-ip=${address}`,
    `--node-labels=topology.kubernetes.io/region=${location}`,
    ...(isControlPlane ? [`--register-with-taints=${CONTROL_PLANE}=:NoSchedule`] : []),
  ];
}

/** Version 2 of the format, which containerd 1.6 and 2 read. Root may lack CAP_SYS_RESOURCE here, without which scores cannot be lowered. */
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
