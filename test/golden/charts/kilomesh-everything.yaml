---
# Source: kilomesh/templates/webhook.yaml
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: webhook
---
# Source: kilomesh/templates/account.yaml
# The agents' permissions. A test compares them with AGENT_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
---
# Source: kilomesh/templates/network-policy.yaml
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-policies
  namespace: mesh
  labels:
    app.kubernetes.io/component: network-policy
    app.kubernetes.io/instance: net
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kube-router
    helm.sh/chart: kilomesh-0.2.0
---
# Source: kilomesh/templates/webhook.yaml
# The webhook's permissions. A test compares them with WEBHOOK_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
---
# Source: kilomesh/templates/webhook.yaml
# The webhook stores its certificate here for all replicas. The chart creates the empty Secret, because the
# permission to create Secrets would let the webhook obtain the token of any ServiceAccount in the namespace.
apiVersion: v1
kind: Secret
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
type: Opaque
---
# Source: kilomesh/templates/accept.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: clustermesh-accept
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
data:
  "cluster-b": "10.2.0.0/16, 10.200.1.0/24"
  "cluster-c": ""
  "no": "10.3.0.0/16"
---
# Source: kilomesh/templates/dashboard.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: net-dashboard
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    grafana_dashboard: "1"
data:
  kilomesh.json: |
    {
      "uid": "kilomesh",
      "title": "Kilomesh",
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
          "title": "Nodes seen by each agent",
          "description": "The lines overlap when all agents agree.",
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
              "expr": "kilo_nodes",
              "legendFormat": "{{node}}"
            }
          ]
        },
        {
          "id": 2,
          "type": "timeseries",
          "title": "External peers",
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
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max(kilo_peers)",
              "legendFormat": "peers"
            }
          ]
        },
        {
          "id": 3,
          "type": "timeseries",
          "title": "Segments",
          "description": "Locations or single nodes that have their own WireGuard endpoint.",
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
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "sum(kilo_leader)",
              "legendFormat": "leaders"
            }
          ]
        },
        {
          "id": 4,
          "type": "timeseries",
          "title": "Unresponsive WireGuard peers and broken paths",
          "description": "Triggers the KilomeshPeersSilent and KilomeshPathBroken alerts.",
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
              "expr": "kilomesh_silent_peers",
              "legendFormat": "{{node}}"
            },
            {
              "refId": "B",
              "expr": "kilomesh_broken_paths > 0",
              "legendFormat": "{{node}}: {{kind}}"
            }
          ]
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Nodes and Peers with problems, by reason",
          "description": "See docs/reference/problems.md for each reason.",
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
              "unit": "short",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "max by (reason) (kilomesh_problems)",
              "legendFormat": "{{reason}}"
            }
          ]
        },
        {
          "id": 6,
          "type": "timeseries",
          "title": "Errors",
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
              "expr": "sum by (node, event) (rate(kilo_errors_total[5m]))",
              "legendFormat": "{{node}} {{event}}"
            }
          ]
        },
        {
          "id": 7,
          "type": "timeseries",
          "title": "Host configuration changes",
          "description": "Zero while the mesh is stable.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 16,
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
              "expr": "sum by (node) (rate(kilomesh_applies_total[5m]))",
              "legendFormat": "{{node}}"
            }
          ]
        },
        {
          "id": 8,
          "type": "timeseries",
          "title": "Agent memory",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 16,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "bytes",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "process_resident_memory_bytes and on (instance) kilo_nodes",
              "legendFormat": "{{node}}"
            }
          ]
        },
        {
          "id": 9,
          "type": "timeseries",
          "title": "Agent CPU",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 16,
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
              "expr": "rate(process_cpu_seconds_total[5m]) and on (instance) kilo_nodes",
              "legendFormat": "{{node}}"
            }
          ]
        },
        {
          "id": 10,
          "type": "timeseries",
          "title": "Traffic sent by tunnel",
          "description": "The 20 busiest tunnels.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 0,
            "y": 24,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "Bps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "topk(20, rate(wireguard_sent_bytes_total{peer!=\"\"}[5m]))",
              "legendFormat": "{{node}} → {{peer_kind}} {{peer}}"
            }
          ]
        },
        {
          "id": 11,
          "type": "timeseries",
          "title": "Traffic received by tunnel",
          "description": "The 20 busiest tunnels.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 8,
            "y": 24,
            "w": 8,
            "h": 8
          },
          "fieldConfig": {
            "defaults": {
              "unit": "Bps",
              "min": 0
            },
            "overrides": []
          },
          "targets": [
            {
              "refId": "A",
              "expr": "topk(20, rate(wireguard_received_bytes_total{peer!=\"\"}[5m]))",
              "legendFormat": "{{node}} ← {{peer_kind}} {{peer}}"
            }
          ]
        },
        {
          "id": 12,
          "type": "timeseries",
          "title": "Time since the latest handshake",
          "description": "The 20 oldest. A tunnel with traffic renews its handshake every two minutes; an idle one does not. Tunnels that never had a handshake are not shown.",
          "datasource": {
            "type": "prometheus",
            "uid": "${datasource}"
          },
          "gridPos": {
            "x": 16,
            "y": 24,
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
              "expr": "topk(20, time() - (wireguard_latest_handshake_seconds{peer!=\"\"} > 0))",
              "legendFormat": "{{node}} → {{peer_kind}} {{peer}}"
            }
          ]
        }
      ]
    }
---
# Source: kilomesh/templates/crds.yaml
# Generated from src/api/crds.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: peers.kilo.squat.ai
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: kilo.squat.ai
  scope: Cluster
  names:
    kind: Peer
    listKind: PeerList
    plural: peers
    singular: peer
    shortNames:
      - kp
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Accepted
          type: string
          jsonPath: .status.conditions[?(@.type=='Accepted')].status
        - name: Allowed IPs
          type: string
          jsonPath: .spec.allowedIPs
        - name: Public Key
          type: string
          jsonPath: .spec.publicKey
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=='Accepted')].reason
          priority: 1
        - name: Endpoint IP
          type: string
          jsonPath: .spec.endpoint.dnsOrIP.ip
          priority: 1
        - name: Endpoint DNS
          type: string
          jsonPath: .spec.endpoint.dnsOrIP.dns
          priority: 1
        - name: Port
          type: integer
          jsonPath: .spec.endpoint.port
          priority: 1
        - name: Keepalive
          type: integer
          jsonPath: .spec.persistentKeepalive
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          type: object
          description: A WireGuard peer outside the cluster, such as a laptop, a server or a node of another cluster.
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              description: The peer's WireGuard configuration.
              required:
                - allowedIPs
                - publicKey
              x-kubernetes-validations:
                - rule: '!has(self.access) || size(self.allowedIPs) == 0'
                  message: with spec.access, allowedIPs must be an empty list; move its items to spec.access.allowedIPs
              properties:
                access:
                  type: object
                  description: Limits what the peer may reach, or for how long. Agents that cannot enforce this ignore the peer, because its allowed IPs are here too.
                  required:
                    - allowedIPs
                  properties:
                    allow:
                      type: array
                      description: What the peer may reach, such as `10.96.4.7:5432/tcp`, `10.0.3.0/24`, `mesh` or `internet`. Without it, the cluster's default applies.
                      items:
                        type: string
                    allowedIPs:
                      type: array
                      description: Takes the place of `spec.allowedIPs`, which must be an empty list.
                      items:
                        type: string
                    expires:
                      type: string
                      format: date-time
                      description: When all access ends, in RFC 3339.
                allowedIPs:
                  type: array
                  description: Networks behind the peer, as CIDRs. The mesh routes them to the peer and accepts packets from them.
                  items:
                    type: string
                endpoint:
                  type: object
                  description: The peer's initial endpoint. Without it, the peer must initiate the handshake.
                  required:
                    - dnsOrIP
                    - port
                  properties:
                    dnsOrIP:
                      type: object
                      description: A DNS name or an IP address.
                      properties:
                        dns:
                          type: string
                          description: A DNS name.
                        ip:
                          type: string
                          description: An IPv4 or IPv6 address.
                    port:
                      type: integer
                      format: int32
                      description: UDP port.
                      maximum: 65535
                persistentKeepalive:
                  type: integer
                  description: Seconds between the keepalive packets that the peer sends, or 0 for none. Required behind NAT.
                presharedKey:
                  type: string
                  description: 'An optional WireGuard preshared key: 32 bytes in base64.'
                publicKey:
                  type: string
                  description: 'The peer''s WireGuard public key: 32 bytes in base64.'
                  x-kubernetes-validations:
                    - rule: self.matches('^\\s*([A-Za-z0-9+/][\\r\\n]*){43}=\\s*$')
                      message: 'must be a WireGuard public key: 32 bytes in base64, as `wg pubkey` prints it'
            status:
              type: object
              description: Whether the mesh accepts the peer. Handshakes and traffic are reported as metrics.
              properties:
                conditions:
                  type: array
                  description: The latest observations of the object's state, as standard Kubernetes conditions.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                      reason:
                        type: string
                      message:
                        type: string
                      lastTransitionTime:
                        type: string
                        format: date-time
                      observedGeneration:
                        type: integer
                        format: int64
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: net
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers/status], verbs: [patch]}
---
# Source: kilomesh/templates/network-policy.yaml
# kube-router waits for its caches of Services and EndpointSlices, and in older versions Endpoints, although its policy
# controller does not use them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: net-policies
  labels:
    app.kubernetes.io/component: network-policy
    app.kubernetes.io/instance: net
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kube-router
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [endpoints, namespaces, pods, services], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
---
# Source: kilomesh/templates/webhook.yaml
# Lets the webhook set the caBundle of its own configuration, and warn of duplicate public keys.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [net-webhook]
    verbs: [list, watch, patch]
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: net
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: net}
subjects:
  - {kind: ServiceAccount, name: net, namespace: mesh}
---
# Source: kilomesh/templates/network-policy.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: net-policies
  labels:
    app.kubernetes.io/component: network-policy
    app.kubernetes.io/instance: net
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kube-router
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: net-policies}
subjects:
  - {kind: ServiceAccount, name: net-policies, namespace: mesh}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: net-webhook}
subjects:
  - {kind: ServiceAccount, name: net-webhook, namespace: mesh}
---
# Source: kilomesh/templates/account.yaml
# Only the agent that holds this Lease writes Events.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kilomesh-events], verbs: [get, patch]}
---
# Source: kilomesh/templates/account.yaml
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-accept
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
# Source: kilomesh/templates/account.yaml
# Nodes and Peers are cluster-scoped, so their Events go to the default namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [""], resources: [events], verbs: [list, create, patch]}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [net-webhook], verbs: [list, watch, patch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-events-lease}
subjects:
  - {kind: ServiceAccount, name: net, namespace: mesh}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-accept
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-accept}
subjects:
  - {kind: ServiceAccount, name: net, namespace: mesh}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-events}
subjects:
  - {kind: ServiceAccount, name: net, namespace: mesh}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-webhook}
subjects:
  - {kind: ServiceAccount, name: net-webhook, namespace: mesh}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: v1
kind: Service
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  selector:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/component: webhook
  ports:
    - {name: https, port: 443, targetPort: https}
---
# Source: kilomesh/templates/agent.yaml
# The per-node agent. Stopping or replacing it leaves links, routes and rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    app.kubernetes.io/component: agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 3
  template:
    metadata:
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: net
        app.kubernetes.io/component: agent
        c: d
      annotations:
        a: b
    spec:
      serviceAccountName: net
      hostNetwork: true
      # Resolve endpoint names with the node's resolver, because cluster DNS may depend on the mesh.
      dnsPolicy: Default
      priorityClassName: system-node-critical
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      initContainers:
        - name: install-cni
          image: registry.example/kg:2
          imagePullPolicy: Always
          command: [kg, install-cni]
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Some installers make another user the owner of the CNI directories.
              add: [DAC_OVERRIDE]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            - {name: cni-plugins, mountPath: /host/opt/cni/bin}
      containers:
        - name: kg
          image: registry.example/kg:2
          imagePullPolicy: Always
          command: [kg]
          args:
            - --hostname=$(NODE_NAME)
            - --master=https://192.0.2.1:6443
            - --encapsulate=never
            - --subnet=10.4.0.0/16
            - --mesh-granularity=cross
            - --topology-label=topology.kubernetes.io/region
            - --port=51821
            - --mtu=1380
            - --interface=wg-mesh
            - --service-cidr=10.96.0.0/12
            - --internal-cidr=10.0.0.0/8
            - --internal-cidr=fd00::/8
            - --cni=true
            - --wireguard=tunnel
            - --accept-namespace=mesh
            - --listen=[$(NODE_IP)]:1107
            - --log-level=info
            - "--prioritise-private-addresses"
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: metrics, containerPort: 1107, protocol: TCP}
          # The agent is ready once it has configured its node. A rolling update waits for that.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            initialDelaySeconds: 10
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # NET_ADMIN is for links, routes, nftables and WireGuard; NET_RAW for the pings of
              # `kgctl doctor`; DAC_OVERRIDE for the CNI directory.
              add: [NET_ADMIN, NET_RAW, DAC_OVERRIDE]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            - {name: wireguard, mountPath: /var/run/wireguard}
            - {name: cni-config, mountPath: /etc/cni/net.d}
            - {name: net-sysctls, mountPath: /host/proc/sys/net}
      volumes:
        # Holds the node's private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        - name: cni-config
          hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}
        - name: cni-plugins
          hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}
        # For IPv6 forwarding. The container's own /proc/sys is read-only.
        - name: net-sysctls
          hostPath: {path: /proc/sys/net, type: Directory}
---
# Source: kilomesh/templates/network-policy.yaml
# Runs only kube-router's NetworkPolicy controller. Stopping or replacing it leaves its iptables rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: net-policies
  namespace: mesh
  labels:
    app.kubernetes.io/component: network-policy
    app.kubernetes.io/instance: net
    app.kubernetes.io/managed-by: Helm
    app.kubernetes.io/name: kube-router
    helm.sh/chart: kilomesh-0.2.0
spec:
  selector:
    matchLabels:
      app.kubernetes.io/component: network-policy
      app.kubernetes.io/instance: net
      app.kubernetes.io/name: kube-router
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 3
  template:
    metadata:
      labels:
        app.kubernetes.io/component: network-policy
        app.kubernetes.io/instance: net
        app.kubernetes.io/name: kube-router
        c: d
      annotations:
        a: b
    spec:
      serviceAccountName: net-policies
      hostNetwork: true
      dnsPolicy: Default
      priorityClassName: system-node-critical
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kube-router
          image: docker.io/cloudnativelabs/kube-router:v2.11.1
          args:
            - --run-firewall=true
            - --run-router=false
            - --run-service-proxy=false
            - --hostname-override=$(NODE_NAME)
            - --enable-ipv4=true
            - --enable-ipv6=false
            - --service-cluster-ip-range=10.96.0.0/12
            - --health-port=20244
            - "--netpol-default-deny"
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            # With --master instead, older versions of kube-router ignore the service account's token and CA.
            - {name: KUBERNETES_SERVICE_HOST, value: "192.0.2.1"}
            - {name: KUBERNETES_SERVICE_PORT, value: "6443"}
          ports:
            - {name: health, containerPort: 20244, protocol: TCP}
          readinessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            # It is unhealthy until it has filled its caches, for which it allows a minute.
            initialDelaySeconds: 60
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: false
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # For iptables and ipset.
              add: [NET_ADMIN, NET_RAW]
          volumeMounts:
            - {name: xtables-lock, mountPath: /run/xtables.lock}
      volumes:
        # iptables-legacy replaces whole tables, so all writers must hold this lock.
        - name: xtables-lock
          hostPath: {path: /run/xtables.lock, type: FileOrCreate}
---
# Source: kilomesh/templates/tunnel.yaml
# Runs wireguard-go on nodes without kernel WireGuard, and idles on the others.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: net-tunnel
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    app.kubernetes.io/component: tunnel
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: tunnel
  # A restart drops the node's WireGuard sessions, so a pod is replaced only when you delete it.
  updateStrategy:
    type: OnDelete
  template:
    metadata:
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: net
        app.kubernetes.io/component: tunnel
        c: d
      annotations:
        a: b
    spec:
      automountServiceAccountToken: false
      hostNetwork: true
      dnsPolicy: Default
      terminationGracePeriodSeconds: 5
      priorityClassName: system-node-critical
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: tunnel
          image: registry.example/kg:2
          imagePullPolicy: Always
          command: [kg, tunnel]
          args:
            - --interface=wg-mesh
            - --log-level=info
          resources:
            requests:
              cpu: 10m
              memory: 48Mi
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Needed to create the interface.
              add: [NET_ADMIN]
          volumeMounts:
            - {name: wireguard, mountPath: /var/run/wireguard}
            - {name: dev-net, mountPath: /dev/net}
      volumes:
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        # Mount the directory, because a node with kernel WireGuard may have no /dev/net/tun.
        - name: dev-net
          hostPath: {path: /dev/net, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: webhook
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: net
        app.kubernetes.io/component: webhook
    spec:
      serviceAccountName: net-webhook
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: webhook
          image: registry.example/kg:2
          imagePullPolicy: Always
          command: [kg, webhook]
          args:
            - --name=net-webhook
            - --log-level=info
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: https, containerPort: 8443}
            - {name: metrics, containerPort: 1107}
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 20
            timeoutSeconds: 5
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
---
# Source: kilomesh/templates/webhook.yaml
# The webhook sets and renews caBundle itself.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
webhooks:
  - name: peers.kilo.squat.ai
    clientConfig:
      service: {name: net-webhook, namespace: mesh, path: /validate}
    rules:
      - apiGroups: [kilo.squat.ai]
        apiVersions: [v1alpha1]
        resources: [peers]
        operations: [CREATE, UPDATE]
        scope: Cluster
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
  - name: clustermeshes.kilo.squat.ai
    clientConfig:
      service: {name: net-webhook, namespace: mesh, path: /validate}
    rules:
      - apiGroups: [kilo.squat.ai]
        apiVersions: [v1alpha1]
        resources: [clustermeshes]
        operations: [CREATE, UPDATE]
        scope: Namespaced
    admissionReviewVersions: [v1]
    sideEffects: None
    failurePolicy: Ignore
    timeoutSeconds: 3
---
# Source: kilomesh/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: agent
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_node_name], targetLabel: node}
---
# Source: kilomesh/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    release: prometheus
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: webhook
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
---
# Source: kilomesh/templates/alerts.yaml
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    release: prometheus
spec:
  # Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/operate/alerts.md.
  groups:
    - name: kilomesh
      rules:
        - alert: KilomeshPeersSilent
          expr: kilomesh_silent_peers > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.node }} has {{ $value }} WireGuard peers that do not respond.'
            runbook: docs/operate/alerts.md#kilomeshpeerssilent
        - alert: KilomeshPathBroken
          expr: kilomesh_broken_paths > 0
          # Longer than a change of leader, which repairs the paths by itself.
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.node }} has {{ $value }} broken {{ $labels.kind }} paths.'
            runbook: docs/operate/alerts.md#kilomeshpathbroken
        - alert: KilomeshGatewayFailed
          # Traffic has recovered, so nobody needs to be paged.
          expr: increase(kilomesh_failovers_total{reason="leader-failed"}[15m]) > 0
          labels: {severity: info}
          annotations:
            summary: '{{ $labels.node }} replaced a leader that stopped forwarding.'
            runbook: docs/operate/alerts.md#kilomeshgatewayfailed
        - alert: KilomeshFailoverBlocked
          expr: kilomesh_failover_problems > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: 'Gateway failover does not work on {{ $labels.node }}: {{ $labels.reason }}.'
            runbook: docs/operate/alerts.md#kilomeshfailoverblocked
        - alert: KilomeshHostNotAsWanted
          expr: sum without (event) (increase(kilo_errors_total{event!="checkin"}[5m])) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: 'The agent on {{ $labels.node }} repeatedly fails to configure its host.'
            runbook: docs/operate/alerts.md#kilomeshhostnotaswanted
        - alert: KilomeshForwardingDropped
          expr: kilomesh_foreign_forward_drops > 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: 'A firewall rule on {{ $labels.node }} that Kilomesh does not manage drops mesh traffic.'
            runbook: docs/operate/alerts.md#kilomeshforwardingdropped
        - alert: KilomeshAgentsDisagree
          # Grouped by `cluster`, because one Prometheus may scrape several clusters.
          expr: max by (cluster) (kilo_nodes) != min by (cluster) (kilo_nodes)
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: 'Agents disagree on the number of nodes in the mesh.'
            runbook: docs/operate/alerts.md#kilomeshagentsdisagree
        - alert: KilomeshObjectsFaulty
          expr: max by (cluster, reason) (kilomesh_problems) > 0
          for: 15m
          labels: {severity: info}
          annotations:
            summary: '{{ $value }} Nodes or Peers are excluded or only partly applied: {{ $labels.reason }}.'
            runbook: docs/operate/alerts.md#kilomeshobjectsfaulty
        - alert: KilomeshWebhookCertificateEnds
          # The webhook renews its certificate 30 days before it expires.
          expr: min(kilomesh_webhook_certificate_expiry_timestamp_seconds) - time() < 25 * 86400
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: 'The webhook certificate is missing or expires within 25 days.'
            runbook: docs/operate/alerts.md#kilomeshwebhookcertificateends
---
# Source: kilomesh/templates/kubelet-guard.yaml
# A kubelet can change any annotation of its Node, so a compromised node could make itself the leader of any
# location. The annotations that agents write stay allowed, because some Kilo agents use the kubelet's kubeconfig.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  # This policy sees every kubelet heartbeat, so an evaluation error must not block the request.
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [nodes, nodes/status]}
  matchConditions:
    - name: a-kubelet
      expression: request.userInfo.username.startsWith("system:node:")
  variables:
    - name: own
      expression: >-
        ["kilo.squat.ai/endpoint", "kilo.squat.ai/internal-ip", "kilo.squat.ai/key", "kilo.squat.ai/last-seen",
        "kilo.squat.ai/wireguard-ip", "kilo.squat.ai/discovered-endpoints", "kilo.squat.ai/granularity",
        "kilo.squat.ai/cni-compatibility-ip", "kilomesh.io/agent"]
    - name: before
      expression: "oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
  validations:
    - expression: >-
        variables.after.all(name, !(name.startsWith("kilo.squat.ai/") || name.startsWith("kilomesh.io/")) || name in variables.own
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, !(name.startsWith("kilo.squat.ai/") || name.startsWith("kilomesh.io/")) || name in variables.own
        || name in variables.after)
      message: >-
        a kubelet may not change the annotations that configure the mesh;
        if your nodes set their own annotations, as on Talos, set the Kilomesh chart value nodeGuard.kubelets=false
---
# Source: kilomesh/templates/node-guard.yaml
# RBAC cannot limit an agent to its own Node. This policy does, using the node name in the pod's token, so that
# a compromised node cannot change another node's key or endpoint.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-own-node
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:mesh:net"
  variables:
    - name: nodes
      expression: >-
        "authentication.kubernetes.io/node-name" in request.userInfo.extra ? request.userInfo.extra["authentication.kubernetes.io/node-name"] : []
    - name: own
      expression: >-
        ["kilo.squat.ai/endpoint", "kilo.squat.ai/internal-ip", "kilo.squat.ai/key", "kilo.squat.ai/last-seen",
        "kilo.squat.ai/wireguard-ip", "kilo.squat.ai/discovered-endpoints", "kilo.squat.ai/granularity",
        "kilo.squat.ai/cni-compatibility-ip", "kilomesh.io/agent"]
    - name: before
      expression: "has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
    # Tokens issued before Kubernetes 1.30 have no node name and stay in use for up to an hour after an upgrade.
    # Allow check-ins with them, or every node would drop out of the mesh. Other changes wait for a new token.
    - name: checksIn
      expression: >-
        size(variables.nodes) == 0 && variables.after.all(name, name in ["kilo.squat.ai/last-seen", "kilomesh.io/agent"]
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.after)
  validations:
    - expression: request.name in variables.nodes || variables.checksIn
      messageExpression: >-
        size(variables.nodes) == 0 ? "an agent whose token has no node name may only check in; restart its pod"
        : "the agent of " + variables.nodes[0] + " may not change Node " + request.name
    - expression: >-
        variables.after.all(name, name in variables.own
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.own || name in variables.after)
      message: an agent may change only the annotations that agents write
    - expression: >-
        object.spec == oldObject.spec
        && has(object.metadata.labels) == has(oldObject.metadata.labels)
        && (!has(object.metadata.labels) || object.metadata.labels == oldObject.metadata.labels)
        && has(object.metadata.finalizers) == has(oldObject.metadata.finalizers)
        && (!has(object.metadata.finalizers) || object.metadata.finalizers == oldObject.metadata.finalizers)
        && has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences)
        && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences)
      message: an agent may change annotations only
---
# Source: kilomesh/templates/node-guard.yaml
# RBAC cannot limit `create` to one name. An agent that could create any Lease in kube-system could block the
# leader election of another component.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-own-lease
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:mesh:net"
  validations:
    - expression: object.metadata.name == "kilomesh-events"
      message: an agent may create only the Lease kilomesh-events
---
# Source: kilomesh/templates/kubelet-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: net-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  policyName: net-kubelets
  validationActions: [Deny]
---
# Source: kilomesh/templates/node-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: net-own-node
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  policyName: net-own-node
  validationActions: [Deny]
---
# Source: kilomesh/templates/node-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: net-own-lease
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
spec:
  policyName: net-own-lease
  validationActions: [Deny]
---
# Source: kilomesh/templates/test.yaml
# `helm test` queries every agent from a pod, so that the requests cross the mesh. The account exists only
# while the test runs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/uninstall.yaml
# Before the release is deleted, this Job replaces every agent with `kg clean-up --wait` and waits until all
# nodes are clean. Its account can patch the agent DaemonSet, so it exists only during the uninstall.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/test.yaml
# Must match CHECK_ACCESS in src/api/permissions.ts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [net], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
# Source: kilomesh/templates/uninstall.yaml
# Must match CLEAN_UP_ACCESS in src/api/permissions.ts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [net], verbs: [get, patch]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
# Source: kilomesh/templates/test.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-test}
subjects:
  - {kind: ServiceAccount, name: net-test, namespace: mesh}
---
# Source: kilomesh/templates/uninstall.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: net-clean-up}
subjects:
  - {kind: ServiceAccount, name: net-clean-up, namespace: mesh}
---
# Source: kilomesh/templates/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # Keep the pod until the next test, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  serviceAccountName: net-test
  restartPolicy: Never
  priorityClassName: system-node-critical
  imagePullSecrets:
    - name: registry
  nodeSelector:
    kubernetes.io/os: linux
  tolerations:
    - {key: node-role.kubernetes.io/control-plane, operator: Exists}
    # Nodes are not ready until they have a CNI configuration.
    - {key: node.kubernetes.io/not-ready, operator: Exists}
    - {operator: Exists, effect: NoExecute}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: kgctl
      image: registry.example/kg:2
      imagePullPolicy: Always
      command: [kgctl, check]
      args:
        - --namespace=mesh
        - --daemonset=net
        - --port=1107
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
---
# Source: kilomesh/templates/uninstall.yaml
apiVersion: batch/v1
kind: Job
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "0"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: net
        app.kubernetes.io/component: clean-up
    spec:
      serviceAccountName: net-clean-up
      restartPolicy: Never
      # The pod network goes down while the Job runs.
      hostNetwork: true
      priorityClassName: system-node-critical
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        # Nodes are not ready until they have a CNI configuration.
        - {key: node.kubernetes.io/not-ready, operator: Exists}
        - {operator: Exists, effect: NoExecute}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kgctl
          image: registry.example/kg:2
          imagePullPolicy: Always
          command: [kgctl, clean-up]
          args:
            - --master=https://192.0.2.1:6443
            - --namespace=mesh
            - --daemonset=net
            - --patience=4m
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
