# For one cluster of those that are joined, the hub. The values of the chart kilo-clustermesh-operator have their names and meanings here.
#   helm install clustermesh charts/clustermesh --namespace kilo-system --create-namespace

image:
  # The image of the Dockerfile, where you put it.
  repository: kilomesh/kg
  # The chart's appVersion when empty.
  tag: ""
  # Always, IfNotPresent or Never
  pullPolicy: IfNotPresent
# Secrets for a registry that wants to know who asks: [{name: SECRET}]
imagePullSecrets: []

# Of several replicas one writes, and another goes on within seconds when that one ends.
replicaCount: 1
# Has to be true with more than one replica.
leaderElect: true
# Where metrics are served; 0 is nowhere.
metricsBindAddress: ":8080"
# Not served: metrics are in clear, and hold no secret.
metricsSecure: false
# Where /healthz and /readyz are served; 0 is nowhere.
healthProbeBindAddress: ":8081"
# all, debug, info, warn, error, none
logLevel: info

# Secrets of this namespace with kubeconfigs that you wrote yourself. They are only read: a token that ends is yours to renew. `kgctl clustermesh join`
# grants those that it makes.
kubeconfigSecrets: []
# Where the ConfigMap clustermesh-accept of each cluster is: the namespace of its agents.
acceptNamespace: kube-system

# Enough for 50 clusters and 490,000 Peers.
resources:
  limits: {cpu: 500m, memory: 256Mi}
  requests: {cpu: 10m, memory: 64Mi}

# Only Linux nodes with these labels get the controller.
nodeSelector: {}
# As in the spec of a pod, as the next two.
tolerations: []
# Which nodes, and beside what.
affinity: {}
# None when empty.
priorityClassName: ""
# More annotations.
podAnnotations: {}
# More labels.
podLabels: {}

serviceAccount:
  # false: the account that `name` says is there already.
  create: true
  # The chart's full name when empty.
  name: ""
  # Of that account.
  annotations: {}

# In place of the chart's name in names of objects.
nameOverride: ""
# In place of the whole name of objects.
fullnameOverride: ""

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
