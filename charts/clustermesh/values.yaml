# Install this chart in one cluster, the hub. It accepts the values of the kilo-clustermesh-operator chart.
#   helm install clustermesh charts/clustermesh --namespace kilo-system --create-namespace

image:
  # Repository of the Kilomesh image.
  repository: kilomesh/kg
  # Image tag. Empty means the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
# Pull secrets for a private registry, as `[{name: SECRET}]`.
imagePullSecrets: []

# Number of replicas. Only the leader writes; another replica takes over within seconds when it stops.
replicaCount: 1
# Enable leader election. Required with more than one replica.
leaderElect: true
# Listen address for metrics. "0" disables them.
metricsBindAddress: ":8080"
# Must be false. Metrics contain no secrets and are served over plain HTTP.
metricsSecure: false
# Listen address for /healthz and /readyz. "0" disables them.
healthProbeBindAddress: ":8081"
# all, debug, info, warn, error or none.
logLevel: info

# Names of your own kubeconfig Secrets in the release namespace. The controller gets read-only access, so you
# must renew their tokens. `kgctl clustermesh join` grants access to the Secrets that it creates.
kubeconfigSecrets: []
# Namespace of the clustermesh-accept ConfigMap in each cluster. Use the namespace of the agents.
acceptNamespace: kube-system

# Resources of the controller. See docs/benchmarks.md for its memory use.
resources:
  limits: {cpu: 500m, memory: 256Mi}
  requests: {cpu: 10m, memory: 64Mi}

# Node selector of the controller pods, in addition to `kubernetes.io/os: linux`.
nodeSelector: {}
# Tolerations of the controller pods.
tolerations: []
# Affinity of the controller pods.
affinity: {}
# Priority class of the controller pods.
priorityClassName: ""
# Extra annotations for the controller pods.
podAnnotations: {}
# Extra labels for the controller pods.
podLabels: {}

serviceAccount:
  # Create the ServiceAccount. Set to false to use an existing one.
  create: true
  # Name of the ServiceAccount. Empty means the chart's full name, or `default` if `create` is false.
  name: ""
  # Annotations for the ServiceAccount.
  annotations: {}

# Replaces the chart name in object names.
nameOverride: ""
# Replaces the full name of the objects.
fullnameOverride: ""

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
dashboard:
  # Create a dashboard ConfigMap for Grafana's sidecar. Without the sidecar, import files/dashboard.json.
  enabled: false
  # Labels that the sidecar selects.
  labels: {grafana_dashboard: "1"}
