# Install into kube-system, where Kilo's objects and the clustermesh-accept ConfigMap are expected.
#   helm install kilomesh charts/kilomesh --namespace kube-system

image:
  # Repository of the Kilomesh image.
  repository: kilomesh/kg
  # Image tag. Empty means the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
# Pull secrets for a private registry, as `[{name: SECRET}]`.
imagePullSecrets: []

api:
  # URL at which every node reaches the API server without the mesh, as `https://HOST:PORT`. The default is
  # the Service IP, which may depend on the mesh, so set this or `api.kubeconfig` if you have several
  # locations. On k3s, use `https://127.0.0.1:6444`.
  server: ""
  kubeconfig:
    # Alternative to `api.server`: a ConfigMap in the release namespace that holds a kubeconfig without
    # credentials. On kubeadm, use `kube-proxy`.
    configMap: ""
    # Key of the kubeconfig in that ConfigMap.
    key: kubeconfig.conf

# All `mesh` values must be the same on every node, including nodes that run Kilo.
mesh:
  # Pool of WireGuard interface addresses. It must not overlap any pod, Service or node network.
  subnet: 10.4.0.0/16
  # Which nodes have tunnels. `location`: one leader per location. `full`: every node, to every other node.
  # `cross`: every node, but only to nodes in other locations.
  granularity: location
  # IPIP encapsulation of pod traffic within a location. `never` needs a layer-2 network that forwards pod
  # addresses, such as a LAN. `crosssubnet` encapsulates only between subnets. `always`, Kilo's default, suits
  # clouds that drop pod addresses. IPIP needs IP protocol 4 to be allowed between the nodes.
  encapsulate: never
  # Carry all traffic within a location in VXLAN, which works in every cloud and needs UDP port 4790 between its
  # nodes. Two running nodes keep the path of `encapsulate` until both have answered over VXLAN.
  vxlan: false
  # Route pod traffic between the nodes of a location. Set to false if something else does, such as a cloud's
  # route controller. Always false with `cni.compatibility`.
  local: true
  # Node label that names the location. A kubelet can change the default label, so a compromised node could
  # change its location. To prevent that, use a label with the prefix `node-restriction.kubernetes.io/`.
  topologyLabel: topology.kubernetes.io/region
  # UDP port of WireGuard.
  port: 51820
  # MTU of the WireGuard interface and of pods, in bytes. `auto` is the default route's MTU minus 80.
  # Tunnels on a smaller path use less. Below 1280, the mesh cannot carry IPv6.
  mtu: auto
  # Service CIDRs. Pod traffic to them is not masqueraded. Set them if Services are reached from outside the cluster.
  serviceCIDRs: []
  # A private address counts as a node's internal IP only if it is in one of these CIDRs. Empty allows all,
  # or with `cni.compatibility` only the node IP.
  internalCIDRs: []
  # Block a location's `allowed-location-ips` while no live node serves them. If false, traffic to them then
  # follows the hosts' other routes, unencrypted.
  blockLocationIPs: true
  # Connect two locations through a third if they have no direct path. The traffic stays encrypted end to end,
  # but counts towards the relay's bandwidth.
  relay: true
  # What Peers and joined clusters without an access list may reach: `any`, or `mesh` for only pods, nodes,
  # `serviceCIDRs` and `allowed-location-ips`. See docs/network/access.md.
  peerAccess: any
  # Name of the WireGuard interface.
  interface: kilo0

failover:
  # Let a standby take over when a location's leader stops forwarding. If false, a leader is replaced only after
  # it has stopped checking in.
  enabled: true
  # UDP port of failover messages, which must be open between the nodes of a location. Null means 1108.
  port: null
  # How long the leader must fail to forward before a standby takes over. Empty means `500ms`.
  timeout: ""
  # How long the preferred gateway must be healthy before it takes back over. Empty means `30s`.
  hold: ""

cni:
  # Set up pod networking. If false, another CNI must do so and carry the traffic within each location.
  # Always false with `cni.compatibility`.
  enabled: true
  # Add-on mode: `flannel` or `cilium`. That CNI sets up the pods and carries the traffic within each location,
  # and Kilomesh carries it between locations. See docs/network/add-on.md.
  compatibility: ""
  # Replaces `mesh.encapsulate` in add-on mode, for traffic between a node and its leader. Empty means `always`
  # with flannel, which uses flannel's VXLAN device, and `crosssubnet` with Cilium, which needs IPIP in the kernel.
  # `never` needs a layer-2 network that forwards pod addresses.
  encapsulate: ""
  # In add-on mode, CIDRs outside the cluster to which the CNI may send unencrypted overlay packets, such as the
  # nodes of a Cilium ClusterMesh.
  overlayAllow: []
  # Add the bandwidth plugin, which applies the pod annotations kubernetes.io/ingress-bandwidth and egress-bandwidth.
  bandwidth: false
  # Directory in which the container runtime looks for CNI configuration.
  configFolder: /etc/cni/net.d
  # Directory for the CNI plugins. Plugins installed by others are kept.
  pluginFolder: /opt/cni/bin

iptables:
  # Accept the mesh's traffic in iptables, for hosts whose FORWARD chain drops packets, as with Docker. This
  # mounts the host's /run/xtables.lock into the agents.
  forwardRules: false

networkPolicy:
  # Enforce NetworkPolicies with kube-router's policy controller. Leave it off where something else enforces them, as
  # k3s and Cilium do. Its pods are placed like the agents. See docs/operate/network-policies.md.
  enabled: false
  # Image of kube-router.
  image: docker.io/cloudnativelabs/kube-router:v2.11.1
  # `IPv4`, `IPv6` or both. Empty means the families of `mesh.serviceCIDRs`, or else IPv4. Pod traffic in another family
  # is not filtered. kube-router starts only on Nodes that have an address of each family.
  ipFamilies: []
  # TCP port for health checks.
  port: 20244
  # Extra flags for kube-router, for example `["--netpol-default-deny"]`.
  extraArgs: []
  # Resources of each kube-router pod.
  resources:
    requests: {cpu: 10m, memory: 64Mi}

migration:
  # Install beside a running Kilo, so that `kgctl migrate` can replace it node by node. This mounts the host's
  # /run/xtables.lock into the agents, which remove Kilo's iptables rules. See docs/start/from-kilo.md.
  enabled: false

tunnel:
  # Run wireguard-go on nodes without kernel WireGuard. It has its own DaemonSet, so that replacing an agent
  # drops no packets. Set to false if every node has kernel WireGuard.
  enabled: true
  # Restarting a tunnel pod interrupts a node without kernel WireGuard for a few seconds. `KeepImage` keeps
  # the installed image tag and restarts the pods only if other settings change, or never if the installed
  # DaemonSet uses `OnDelete`. `RollingUpdate` follows `image.tag`. `OnDelete` updates a pod when you delete it.
  updateStrategy: KeepImage
  # Resources of each tunnel pod.
  resources:
    requests: {cpu: 10m, memory: 48Mi}

agent:
  # all, debug, info, warn, error or none.
  logLevel: info
  # TCP port for health checks and metrics.
  port: 1107
  # Serve that port on all addresses, as Kilo does. If false, listen only on the node IP and loopback, so that
  # other, public addresses expose nothing. The node IP must then be on a local interface; in some clouds it is not.
  listenOnAllAddresses: true
  # Ping tunnels and next hops every 5 s, so that a broken path is reported within 30 s. If false, idle tunnels
  # stay idle, only tunnels that have traffic are checked, and a path that silently drops large packets is not found.
  probePaths: true
  # Write to the Node every 30 s, as Kilo does. Every agent receives all these writes, so set it to false in a cluster
  # of more than about 50 nodes, unless you use Kilo's tools. See docs/operate/scale.md.
  checkIns: true
  # Extra flags for `kg`, for example `["--prioritise-private-addresses"]`.
  extraArgs: []
  # Resources of each agent pod.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  # Number or percentage of agents that are updated at once. Traffic keeps flowing during the update. This
  # also limits a rolling update of the tunnel pods.
  maxUnavailable: 10%

# Priority class of the agent and tunnel pods.
priorityClassName: system-node-critical
# Tolerations of the agent and tunnel pods. All taints are tolerated, because a node without an agent is cut off.
tolerations:
  - operator: Exists
# Node selector of all pods, in addition to `kubernetes.io/os: linux`. Other nodes are not in the mesh.
nodeSelector: {}
# Affinity of the agent and tunnel pods.
affinity: {}
# Extra annotations for the agent and tunnel pods.
podAnnotations: {}
# Extra labels for the agent and tunnel pods.
podLabels: {}

serviceAccount:
  # Annotations for the agents' ServiceAccount.
  annotations: {}

crds:
  # Install and upgrade the Peer CRD. The CRD and the Peers remain after an uninstall. Set to false to keep
  # Kilo's CRD, or to apply charts/kilomesh/files/peers.yaml yourself. It is not installed with `migration.enabled`.
  install: true

cleanUp:
  # On `helm uninstall`, first remove links, routes, rules, annotations and the CNI configuration from all
  # nodes. The keys in /var/lib/kilo and the CNI plugins remain. If a node does not finish in time, the
  # uninstall fails and the Job's log names the node; `--no-hooks` skips the cleanup.
  enabled: true
  # Timeout of the cleanup. Keep it below Helm's `--timeout`, which defaults to 5m.
  patience: 4m

nodeGuard:
  # Install admission policies that limit each agent to its own Node's annotations. Needs Kubernetes 1.30.
  enabled: true
  # Also stop kubelets from changing administrator annotations, such as leader and location. Set to false if
  # you apply these with a kubelet's credentials, as Talos does.
  kubelets: true

webhook:
  # Install the validating webhook, which rejects invalid Peers and ClusterMeshes. See docs/reference/webhook.md.
  enabled: false
  # What happens while the webhook is unreachable. `Ignore` accepts objects unchecked. `Fail`, which Kilo
  # uses, rejects them.
  failurePolicy: Ignore
  # Number of replicas. One is enough; several share one certificate.
  replicas: 1
  # Resources of each webhook pod.
  resources:
    requests: {cpu: 10m, memory: 64Mi}

# The networks that each remote ClusterMesh cluster may announce to this one. null accepts all. Example:
#   accept: {cluster-b: [10.2.0.0/16, 10.200.1.0/24]}
accept: null
# What each of those clusters may reach in this one. It needs an entry in `accept`. Example:
#   clusterAccess: {cluster-b: ["10.1.0.0/16:443/tcp"]}
clusterAccess: {}

podMonitor:
  # Create PodMonitors for the Prometheus Operator.
  enabled: false
  # Scrape interval.
  interval: 30s
  # Extra labels, to match the operator's podMonitorSelector.
  labels: {}
alerts:
  # Create a PrometheusRule. Without the Prometheus Operator, load files/alerts.yaml into Prometheus.
  enabled: false
  # Extra labels, to match the operator's ruleSelector.
  labels: {}
dashboard:
  # Create a dashboard ConfigMap for Grafana's sidecar. Without the sidecar, import files/dashboard.json.
  enabled: false
  # Labels that the sidecar selects.
  labels: {grafana_dashboard: "1"}
