# Install this chart once in each Cilium cluster. Object names are fixed, because kgctl finds the objects by name.
#   helm install meshmesh charts/meshmesh --namespace kube-system --set 'gossip.seeds={seed.example.com:7946}'

image:
  # Repository of the Kilomesh image.
  repository: kilomesh/kg
  # Image tag. Empty means the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
# Pull secrets for a private registry, as `[{name: SECRET}]`.
imagePullSecrets: []

# Name of the mesh. It must be the same in all clusters.
meshName: meshmesh
# If set, it must equal `cluster-name` in cilium-config. This catches values meant for another cluster.
clusterName: ""
# Remove a cluster from Cilium's configuration while it has been unreachable for this long, such as `72h`. "0" means never.
expireAfter: "0"
# Join the mesh and report what would change, without writing Cilium's configuration.
dryRun: false
# Exchange client certificates with clusters that have another CA. Grants read access to the Secret cilium-ca.
separateCAs: false

gossip:
  # Gossip addresses of other clusters, as `HOST` or `HOST:PORT`. The first cluster needs none.
  seeds: []
  # Port of the pod and of the Service.
  port: 7946
  # `udp` uses UDP and TCP. `tcp` is for load balancers that cannot carry both.
  # Before you change it without server-side apply, as with Helm 3, delete the Service.
  transport: udp
  # IP address or DNS name at which other clusters reach this one. A name is resolved again every 30 s.
  # Empty means the address of the Service.
  advertiseAddress: ""
  # Port at which other clusters reach this one. 0 means the port of the Service.
  advertisePort: 0
  # Secret in the release namespace whose entry `keys` has one base64 key per line. The first key encrypts.
  keySecret: meshmesh-keys
  # If set, the chart creates that Secret with these keys, and you rotate them here. Prefer an existing Secret,
  # which keeps the keys out of your values.
  keys: []
  # Gossip without encryption. Requires `admission.mode: allow-list`.
  insecure: false

service:
  # LoadBalancer, NodePort or ClusterIP.
  type: LoadBalancer
  # Annotations, for example to request an internal load balancer or a fixed address.
  annotations: {}
  # Extra labels, for example to select an address pool.
  labels: {}
  # Node port for both protocols. 0 lets Kubernetes choose.
  nodePort: 0
  # Load balancer class. Empty means the cluster's default.
  loadBalancerClass: ""
  # Networks that may reach the load balancer. Empty means all.
  loadBalancerSourceRanges: []

admission:
  # `shared-key` admits any cluster that has the gossip key. `allow-list` admits only the listed clusters.
  mode: shared-key
  # The admitted clusters, including this one, as `[{name: NAME, key: PUBLIC-KEY}]` with an optional `id`. If empty,
  # create the ConfigMap meshmesh-allow-list yourself, with that list as its entry `clusters.yaml`.
  allowList: []

cilium:
  # Cilium's namespace.
  namespace: kube-system
  # Cilium's version. Empty means the version in its image tag.
  version: ""
  # Must equal Cilium's `clustermesh.config.domain`.
  domain: mesh.cilium.io
  # A DNS name, or IP addresses, at which other clusters reach clustermesh-apiserver. Empty means those of its Service.
  apiserverAddresses: []
  # Port at which other clusters reach clustermesh-apiserver. 0 means the port of its Service.
  apiserverPort: 0
  # This cluster's pod ranges. Empty means that they are detected.
  podCIDRs: []
  # Cilium before 1.20 needs `hostAliases` to reach clusters by IP address, and each change restarts pods. Use
  # `kvstoremesh` to allow patching clustermesh-apiserver or, without KVStoreMesh, `agents` to allow patching the
  # agents and the operator. Permission to patch a workload is as powerful as that workload.
  hostAliases: none
  # Take over entries that Helm or cilium-cli wrote.
  adopt: false
  caBundle:
    # Cilium's `tls.caBundle.name`, if it uses a CA bundle. The pod may read that object.
    name: cilium-root-ca.crt
    # Cilium's `tls.caBundle.useSecret`.
    useSecret: false
  create:
    # Create the Secret cilium-clustermesh. Set to false if it exists, as with Cilium's `clustermesh.config.enabled`.
    clustermeshSecret: true
    # Create the Secret cilium-kvstoremesh. Set to false if it exists.
    kvstoremeshSecret: true
    # Create the ConfigMap clustermesh-remote-users. Set to false if it exists. Before 1.19, Cilium's chart
    # creates it unless the auth mode is `legacy`.
    usersConfigMap: true

# Listen address for metrics. "0" disables them.
metricsBindAddress: ":8080"
# Listen address for /healthz and /readyz. "0" disables them.
healthProbeBindAddress: ":8081"
# all, debug, info, warn, error or none.
logLevel: info

# Resources of the pod.
resources:
  limits: {memory: 256Mi}
  requests: {cpu: 20m, memory: 96Mi}

# Node selector of the pod, in addition to `kubernetes.io/os: linux`.
nodeSelector: {}
# Tolerations of the pod.
tolerations: []
# Affinity of the pod.
affinity: {}
# Priority class of the pod.
priorityClassName: ""
# Extra annotations for the pod.
podAnnotations: {}
# Extra labels for the pod.
podLabels: {}

podMonitor:
  # Create a PodMonitor for the Prometheus Operator.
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
