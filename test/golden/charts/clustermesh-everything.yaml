---
# Source: clustermesh/templates/controller.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: joiner
      app.kubernetes.io/instance: hub
---
# Source: clustermesh/templates/account.yaml
# Who the controller is, and what it may do here: CONTROLLER_ACCESS in src/api/permissions.ts, compared by a test. What it may do in the other clusters
# is in their hands: `kgctl clustermesh join` makes an account there.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
  annotations:
    a: b
---
# Source: clustermesh/templates/dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: hub-joiner-dashboard
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
    grafana_dashboard: "1"
data:
  clustermesh.json: |
    {
      "uid": "clustermesh",
      "title": "Clusters that are joined",
      "tags": [
        "kilomesh"
      ],
      "schemaVersion": 39,
      "refresh": "1m",
      "time": {
        "from": "now-6h",
        "to": "now"
      },
      "templating": {
        "list": [
          {
            "name": "datasource",
            "type": "datasource",
            "query": "prometheus",
            "label": "Prometheus"
          }
        ]
      },
      "panels": [
        {
          "id": 1,
          "type": "timeseries",
          "title": "Clusters that the hub reaches",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 0,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (cluster) (kilomesh_clustermesh_cluster_reachable)",
              "legendFormat": "{{cluster}}"
            }
          ]
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "Peers that stand, of those wanted",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 0,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "percentunit",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (source, target) (kilomesh_clustermesh_peers_standing) / sum by (source, target) (kilomesh_clustermesh_peers_wanted)",
              "legendFormat": "{{source}} in {{target}}"
            }
          ]
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "How long a cluster has not been as wanted",
          "description": "Alert ClusterMeshBehind.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 0,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (source, target) (kilomesh_clustermesh_behind_seconds)",
              "legendFormat": "{{source}} in {{target}}"
            }
          ]
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Nodes that take no part",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 8,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (cluster, reason) (kilomesh_clustermesh_nodes_skipped)",
              "legendFormat": "{{cluster}} {{reason}}"
            }
          ]
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Life left of credentials",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 8,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "s",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "min by (cluster) (kilomesh_clustermesh_credential_expiry_timestamp_seconds) - time()",
              "legendFormat": "{{cluster}}"
            }
          ]
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Failed requests",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 8,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "ops",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum by (cluster, code) (rate(kilomesh_clustermesh_request_errors_total[5m]))",
              "legendFormat": "{{cluster}} {{code}}"
            }
          ]
        }
      ]
    }
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: hub-joiner
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
rules:
  - {apiGroups: [kilo.squat.ai], resources: [clustermeshes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [clustermeshes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  # The cluster as a member of its meshes.
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [get, list, watch, create, patch, delete]}
  # To find another controller that runs already.
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [list]}
  # It installs the definition of ClusterMesh at each start, so that it is as new as the program.
  - {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], verbs: [create]}
  - apiGroups: [apiextensions.k8s.io]
    resources: [customresourcedefinitions]
    resourceNames: [clustermeshes.kilo.squat.ai]
    verbs: [patch]
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: hub-joiner
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: hub-joiner}
subjects:
  - {kind: ServiceAccount, name: hub-joiner, namespace: meshes}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [get, patch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: ["cluster-b","cluster-c"], verbs: [list, watch]}
---
# Source: clustermesh/templates/account.yaml
# What this cluster accepts from others.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hub-joiner-accept
  namespace: kilo
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub-joiner}
subjects:
  - {kind: ServiceAccount, name: hub-joiner, namespace: meshes}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: hub-joiner-accept
  namespace: kilo
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: hub-joiner-accept}
subjects:
  - {kind: ServiceAccount, name: hub-joiner, namespace: meshes}
---
# Source: clustermesh/templates/controller.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: joiner
      app.kubernetes.io/instance: hub
  template:
    metadata:
      labels:
        app.kubernetes.io/name: joiner
        app.kubernetes.io/instance: hub
    spec:
      serviceAccountName: hub-joiner
      priorityClassName: high
      nodeSelector:
        kubernetes.io/os: linux
      # Replicas on one node end together.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: joiner
              app.kubernetes.io/instance: hub
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: manager
          image: kilomesh/kg:0.1.0
          imagePullPolicy: IfNotPresent
          command: [kg, clustermesh]
          args:
            - --leader-elect=true
            - --metrics-bind-address=0
            - --health-probe-bind-address=[::]:9000
            - --accept-namespace=kilo
            - --log-level=info
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: health, containerPort: 9000, protocol: TCP}
          readinessProbe:
            httpGet: {path: /readyz, port: 9000}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: 9000}
            initialDelaySeconds: 15
            periodSeconds: 20
            timeoutSeconds: 5
          resources:
            limits:
              cpu: 500m
              memory: 256Mi
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
# Source: clustermesh/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: joiner
      app.kubernetes.io/instance: hub
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
      # Metrics say by `cluster` which one they are about; a label of the same name that all of a Prometheus's targets have would take its place.
      honorLabels: true
---
# Source: clustermesh/templates/alerts.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.1.0
    release: prometheus
spec:
  # For Prometheus, also without its operator. What each means and what to do: docs/alerts.md
  groups:
    - name: clustermesh
      rules:
        - alert: ClusterMeshNobodyWrites
          # Also where no replica runs, and so none says anything.
          expr: (max(kilomesh_clustermesh_leading) or vector(0)) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: 'No replica of the controller holds the Lease: changes of the clusters wait.'
            runbook: docs/alerts.md#clustermeshnobodywrites
        - alert: ClusterMeshClusterUnreachable
          expr: max by (cluster) (kilomesh_clustermesh_cluster_reachable) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: 'The hub does not reach cluster {{ $labels.cluster }}; what stands there stays.'
            runbook: docs/alerts.md#clustermeshclusterunreachable
        - alert: ClusterMeshCredentialEnds
          expr: max by (cluster) (kilomesh_clustermesh_credential_ends_soon) > 0
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: 'The credential for cluster {{ $labels.cluster }} ends soon and was not renewed.'
            runbook: docs/alerts.md#clustermeshcredentialends
        - alert: ClusterMeshBehind
          expr: max by (mesh, source, target) (kilomesh_clustermesh_behind_seconds) > 900
          labels: {severity: warning}
          annotations:
            summary: 'Peers of {{ $labels.source }} in {{ $labels.target }} have not been as wanted for {{ $value | humanizeDuration }}.'
            runbook: docs/alerts.md#clustermeshbehind
