# Install into kube-system: there Kilo's own objects are, and what a cluster accepts from others.
#   helm install kilomesh charts/kilomesh --namespace kube-system

image:
  # The image of the Dockerfile, where you put it.
  repository: kilomesh/kg
  # The chart's appVersion when empty.
  tag: ""
  # Always, IfNotPresent or Never
  pullPolicy: IfNotPresent
# Secrets for a registry that wants to know who asks: [{name: SECRET}]
imagePullSecrets: []

# How agents reach the API server. It must not need the mesh, and a service address may: give one of these where nodes lie in several places.
api:
  # Address at which each node reaches it: https://HOST:PORT. k3s has one on every node: https://127.0.0.1:6444
  server: ""
  # Or a ConfigMap of the release's namespace that holds a kubeconfig without a secret, as kubeadm makes for kube-proxy:
  #   kubeconfig: {configMap: kube-proxy, key: kubeconfig.conf}
  kubeconfig:
    configMap: ""
    # The key of that ConfigMap under which the kubeconfig stands.
    key: kubeconfig.conf

# The same on every node of a mesh, also on those that run Kilo.
mesh:
  # Pool of tunnel addresses; must not meet pods, services or any node's network.
  subnet: 10.4.0.0/16
  # location: one leader for each place; full: every node for itself; cross: every node, to other places only
  granularity: location
  # How pods' packets travel between nodes of one place. never: plainly, which needs one layer-2 network that lets them pass, as a LAN does; crosssubnet:
  # plainly inside a subnet, in IPIP to others; always: in IPIP, Kilo's default, for clouds that drop pods' addresses. Nodes must let IP protocol 4 in then.
  encapsulate: never
  # Label of nodes that names their place. A kubelet may write this one, so a node that was broken into can move; not node-restriction.kubernetes.io/place
  topologyLabel: topology.kubernetes.io/region
  # UDP port at which nodes are reached from outside.
  port: 51820
  # Of the WireGuard link and of pods, in bytes; auto: the default route's less 80
  mtu: auto
  # Prefixes of services. Give it where services are reached from outside the cluster: they are not masqueraded then.
  serviceCIDRs: []
  # Private addresses count as a node's internal IP only inside these; empty: all
  internalCIDRs: []
  # Name of the WireGuard link.
  interface: kilo0

# Pods get their addresses and links from kg. false: from another network, which must carry packets inside a place.
cni:
  enabled: true
  # Where the container runtime looks for CNI files.
  configFolder: /etc/cni/net.d
  # The plugins bridge, host-local, loopback and portmap are put here where they are missing. What others put there stays.
  pluginFolder: /opt/cni/bin

# Where the kernel has no WireGuard, wireguard-go runs in a DaemonSet of its own, so that replacing the agent loses no packet.
# false: all nodes have WireGuard in their kernel.
tunnel:
  enabled: true
  # Restarting a tunnel pod interrupts a node without kernel WireGuard for some seconds. KeepImage: an upgrade keeps the installed image tag, and
  # restarts the pods only if their other settings change. RollingUpdate: they follow image.tag. OnDelete: a pod is updated when you delete it.
  updateStrategy: KeepImage
  # Of each pod.
  resources:
    requests: {cpu: 10m, memory: 48Mi}

agent:
  # all, debug, info, warn, error, none
  logLevel: info
  # Health and metrics.
  port: 1107
  # As with Kilo's agents. false: only on the address by which the cluster knows the node, so that a public one shows nothing. It has to be on a link
  # of the node: with some clouds a node's only address is not.
  listenOnAllAddresses: true
  # Any other flag of kg: ["--prioritise-private-addresses"]
  extraArgs: []
  # Of each pod.
  resources:
    requests: {cpu: 10m, memory: 64Mi}
  # How many nodes at once get a new agent. Their packets flow on meanwhile. Also limits a rolling update of the tunnel pods.
  maxUnavailable: 10%

# Of the pods of both DaemonSets, as the next five.
priorityClassName: system-node-critical
# A node without an agent has no way to the others, so all taints are tolerated.
tolerations:
  - operator: Exists
# Only Linux nodes with these labels take part.
nodeSelector: {}
# As in the spec of a pod.
affinity: {}
# More annotations.
podAnnotations: {}
# More labels.
podLabels: {}

serviceAccount:
  # Of the agents' account.
  annotations: {}

# The definition of Peers. It is renewed with each upgrade and stays when the chart is removed, and so do the Peers.
# false: you apply it yourself, or Kilo's is there and shall stay: charts/kilomesh/files/peers.yaml
crds:
  install: true

# `helm uninstall` takes links, routes, rules, annotations and the CNI file off all nodes first. Only the keys in /var/lib/kilo and the CNI plugins
# stay. A node that does not report in time stops it, and is named in the log of the Job; --no-hooks goes on without.
cleanUp:
  enabled: true
  # Less than helm's own --timeout, which is 5m.
  patience: 4m

# The API server lets each agent change the annotations of its own Node and nothing else. From Kubernetes 1.30 on.
nodeGuard:
  enabled: true
  # Kubelets may not change annotations by which you decide, as leader and location. false: where you set these by a kubelet's kubeconfig, as
  # Talos does.
  kubelets: true

# Refuses Peers and ClusterMeshes that cannot work before they are stored, and says why: docs/webhook.md
webhook:
  enabled: false
  # While the webhook is unreachable, Ignore accepts objects unchecked and Fail, which Kilo uses, refuses them.
  failurePolicy: Ignore
  # One is enough; more share the certificate.
  replicas: 1
  # Of each pod.
  resources:
    requests: {cpu: 10m, memory: 64Mi}

# What this cluster accepts from others that a ClusterMesh joins: their names with the networks they may announce here. null: everything.
#   accept: {cluster-b: [10.2.0.0/16, 10.200.1.0/24]}
accept: null

# For the Prometheus operator.
podMonitor:
  enabled: false
  # How often metrics are read.
  interval: 30s
  # By which the operator finds it, where it looks for some.
  labels: {}
# A PrometheusRule for the same operator; without it, give files/alerts.yaml to Prometheus.
alerts:
  enabled: false
  # By which the operator finds it, where it looks for some.
  labels: {}
# For Grafana, as a ConfigMap with the label that its sidecar looks for; without it, import files/dashboard.json.
dashboard:
  enabled: false
  # By which the sidecar finds it.
  labels: {grafana_dashboard: "1"}
