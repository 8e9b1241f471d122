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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: joiner
      app.kubernetes.io/instance: hub
---
# Source: clustermesh/templates/account.yaml
# The controller's permissions in the hub. A test compares them with CONTROLLER_ACCESS in
# src/api/permissions.ts. In other clusters it uses the account that `kgctl clustermesh join` creates there.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: hub-joiner
  namespace: meshes
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
    grafana_dashboard: "1"
data:
  clustermesh.json: |
    {
      "uid": "clustermesh",
      "title": "Kilomesh ClusterMesh",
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
          "title": "Clusters reachable from the hub",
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
          "title": "Share of desired Peers in sync",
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
          "title": "Time out of sync",
          "description": "Triggers the ClusterMeshBehind alert.",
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
          "title": "Skipped nodes",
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
          "title": "Time until credentials expire",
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
        },
        {
          "id": 7,
          "type": "row",
          "title": "Multi-cluster Services",
          "collapsed": true,
          "gridPos": {
            "x": 0,
            "y": 16,
            "w": 24,
            "h": 1
          },
          "panels": [
            {
              "id": 8,
              "type": "timeseries",
              "title": "Services in sync",
              "description": "0 triggers the ClusterMeshServicesNotReady alert.",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 0,
                "y": 17,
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
                  "expr": "max by (mesh, cluster) (kilomesh_clustermesh_services_ready)",
                  "legendFormat": "{{cluster}}"
                }
              ]
            },
            {
              "id": 9,
              "type": "timeseries",
              "title": "Exports by state",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 8,
                "y": 17,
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
                  "expr": "sum by (state) (kilomesh_clustermesh_service_exports)",
                  "legendFormat": "{{state}}"
                }
              ]
            },
            {
              "id": 10,
              "type": "timeseries",
              "title": "Imports",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 16,
                "y": 17,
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
                  "expr": "max by (mesh, cluster) (kilomesh_clustermesh_service_imports)",
                  "legendFormat": "{{cluster}}"
                },
                {
                  "refId": "B",
                  "expr": "max by (mesh, cluster) (kilomesh_clustermesh_services_failing) > 0",
                  "legendFormat": "{{cluster}} failing"
                }
              ]
            },
            {
              "id": 11,
              "type": "timeseries",
              "title": "Imported endpoints",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 0,
                "y": 25,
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
                  "expr": "max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints)",
                  "legendFormat": "{{cluster}}"
                },
                {
                  "refId": "B",
                  "expr": "max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints_left_out) > 0",
                  "legendFormat": "{{cluster}} left out"
                }
              ]
            },
            {
              "id": 12,
              "type": "timeseries",
              "title": "Propagation time, 99th percentile",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 8,
                "y": 25,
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
                  "expr": "histogram_quantile(0.99, sum by (cluster, le) (rate(kilomesh_clustermesh_service_propagation_seconds_bucket[5m])))",
                  "legendFormat": "{{cluster}}"
                }
              ]
            },
            {
              "id": 13,
              "type": "timeseries",
              "title": "Writes",
              "datasource": {
                "type": "prometheus",
                "uid": "${datasource}"
              },
              "gridPos": {
                "x": 16,
                "y": 25,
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
                  "expr": "sum by (kind) (rate(kilomesh_clustermesh_service_writes_total[5m]))",
                  "legendFormat": "{{kind}}"
                },
                {
                  "refId": "B",
                  "expr": "sum by (cluster, code) (rate(kilomesh_clustermesh_service_write_errors_total[5m]))",
                  "legendFormat": "{{cluster}} failed: {{code}}"
                }
              ]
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
rules:
  - {apiGroups: [kilo.squat.ai], resources: [clustermeshes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [clustermeshes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
  # The hub can itself be a member of a mesh.
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [get, list, watch, create, patch, delete]}
  # Detects a controller that already runs in another namespace.
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [list]}
  # The controller applies the ClusterMesh CRD at every start, so that the CRD matches its version.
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [get, patch]}
  - {apiGroups: [""], resources: [secrets], resourceNames: ["cluster-b","cluster-c"], verbs: [list, watch]}
---
# Source: clustermesh/templates/account.yaml
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: hub-joiner-accept
  namespace: kilo
  labels:
    app.kubernetes.io/name: joiner
    app.kubernetes.io/instance: hub
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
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
      # Spread the replicas, so that one node failure does not stop them all.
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
          image: kilomesh/kg:0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: joiner
      app.kubernetes.io/instance: hub
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
      # Keep the metrics' own `cluster` label, which a target label of the same name would otherwise replace.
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: clustermesh-0.2.0
    release: prometheus
spec:
  # Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/operate/alerts.md.
  groups:
    - name: clustermesh
      rules:
        - alert: ClusterMeshNobodyWrites
  # `or vector(0)` makes this fire when no replica runs and the metric is absent.
          expr: (max(kilomesh_clustermesh_leading) or vector(0)) == 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: 'No controller replica holds the Lease, so changes in the clusters are not synchronized.'
            runbook: docs/operate/alerts.md#clustermeshnobodywrites
        - alert: ClusterMeshClusterUnreachable
          expr: max by (cluster) (kilomesh_clustermesh_cluster_reachable) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: 'The hub cannot reach cluster {{ $labels.cluster }}; its existing Peers are unchanged.'
            runbook: docs/operate/alerts.md#clustermeshclusterunreachable
        - alert: ClusterMeshCredentialEnds
          expr: max by (cluster) (kilomesh_clustermesh_credential_ends_soon) > 0
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: 'The credential for cluster {{ $labels.cluster }} expires soon and was not renewed.'
            runbook: docs/operate/alerts.md#clustermeshcredentialends
        - alert: ClusterMeshBehind
          expr: max by (mesh, source, target) (kilomesh_clustermesh_behind_seconds) > 900
          labels: {severity: warning}
          annotations:
            summary: 'Peers of {{ $labels.source }} in {{ $labels.target }} have been out of sync for {{ $value | humanizeDuration }}.'
            runbook: docs/operate/alerts.md#clustermeshbehind
        - alert: ClusterMeshServicesNotReady
          expr: max by (mesh, cluster) (kilomesh_clustermesh_services_ready) == 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: 'Multi-cluster Services are not synchronized with cluster {{ $labels.cluster }}.'
            runbook: docs/operate/alerts.md#clustermeshservicesnotready
        - alert: ClusterMeshEndpointsExpired
          expr: max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints_expired) > 0
          labels: {severity: warning}
          annotations:
            summary: 'Cluster {{ $labels.cluster }} is unreachable, and the other clusters no longer use its endpoints.'
            runbook: docs/operate/alerts.md#clustermeshendpointsexpired
        - alert: ClusterMeshEndpointsLeftOut
          expr: max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints_left_out) > 0
          for: 15m
          labels: {severity: warning}
          annotations:
            summary: 'Cluster {{ $labels.cluster }} leaves out {{ $value }} endpoints, because their addresses are not allowed or not accepted.'
            runbook: docs/operate/alerts.md#clustermeshendpointsleftout
        - alert: ClusterMeshExportsFaulty
          expr: max by (mesh, cluster, state) (kilomesh_clustermesh_service_exports{state=~"invalid|conflict"}) > 0
          for: 1h
          labels: {severity: info}
          annotations:
            summary: 'Cluster {{ $labels.cluster }} has {{ $value }} ServiceExports in the state {{ $labels.state }}.'
            runbook: docs/operate/alerts.md#clustermeshexportsfaulty
