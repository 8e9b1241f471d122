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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: net
      app.kubernetes.io/component: webhook
---
# Source: kilomesh/templates/account.yaml
# Who the agents are, and what they may do: AGENT_ACCESS in src/api/permissions.ts, compared by a test.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
---
# Source: kilomesh/templates/webhook.yaml
# Who the webhook is, and what it may do: WEBHOOK_ACCESS in src/api/permissions.ts, compared by a test.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
---
# Source: kilomesh/templates/webhook.yaml
# Its certificate, which the webhook makes and replicas share. It is made here, empty, so that the webhook's account need not make Secrets: who may,
# can have the API server put the token of any account of the namespace into one.
apiVersion: v1
kind: Secret
metadata:
  name: net-webhook
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
          "title": "Nodes, as each agent sees them",
          "description": "One line when all agree.",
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
          "description": "Places, or nodes by themselves, that have a tunnel of their own.",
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
          "title": "Peers that should talk and do not",
          "description": "Alert KilomeshPeersSilent.",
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
            }
          ]
        },
        {
          "id": 5,
          "type": "timeseries",
          "title": "Faulty objects, by reason",
          "description": "docs/problems.md says what to do about each.",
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
          "title": "Changes made on hosts",
          "description": "At rest there are none.",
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
          "title": "Memory of agents",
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
          "title": "Processor time of agents",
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
        }
      ]
    }
---
# Source: kilomesh/templates/crds.yaml
# Made from src/api/crds.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: peers.kilo.squat.ai
  annotations:
    helm.sh/resource-policy: keep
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
          description: 'A WireGuard peer that is no node of the cluster: a laptop, a server, another cluster.'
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
              description: What the mesh must know of the peer.
              required:
                - allowedIPs
                - publicKey
              properties:
                allowedIPs:
                  type: array
                  description: Networks behind the peer, as CIDRs. The mesh routes them to it and takes packets from them.
                  items:
                    type: string
                endpoint:
                  type: object
                  description: Where the peer is reached first. Without it the peer must begin.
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
                      description: UDP port, 1 to 65535.
                      maximum: 65535
                persistentKeepalive:
                  type: integer
                  description: Seconds between keepalive packets that the peer sends; 0 is off. Needed behind NAT.
                presharedKey:
                  type: string
                  description: Optional preshared key, base64 of 32 bytes.
                publicKey:
                  type: string
                  description: The peer's WireGuard public key, base64 of 32 bytes.
                  x-kubernetes-validations:
                    - rule: self.matches('^\\s*([A-Za-z0-9+/][\\r\\n]*){43}=\\s*$')
                      message: 'must be a WireGuard public key: 32 bytes in base64, as `wg pubkey` prints it'
            status:
              type: object
              description: What the mesh makes of the peer. Handshakes and traffic are metrics.
              properties:
                conditions:
                  type: array
                  description: What holds and what does not, each with a reason, as other objects of Kubernetes have it.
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers/status], verbs: [patch]}
---
# Source: kilomesh/templates/webhook.yaml
# The caBundle of its configuration.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [net-webhook]
    verbs: [list, watch, patch]
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: net
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: net}
subjects:
  - {kind: ServiceAccount, name: net, namespace: mesh}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: net-webhook}
subjects:
  - {kind: ServiceAccount, name: net-webhook, namespace: mesh}
---
# Source: kilomesh/templates/account.yaml
# One agent of the mesh writes Events: who holds this Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kilomesh-events], verbs: [get, patch]}
---
# Source: kilomesh/templates/account.yaml
# What this cluster accepts from others.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-accept
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
# Source: kilomesh/templates/account.yaml
# Events of Nodes and Peers: objects without a namespace have theirs in this one.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
spec:
  selector:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/component: webhook
  ports:
    - {name: https, port: 443, targetPort: https}
---
# Source: kilomesh/templates/agent.yaml
# The agent of each node. Stopping or replacing it leaves links, routes and rules standing.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: net
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
      # Without versions: they alone are no reason to replace pods.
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
      # Names of endpoints are looked up as the node does: the cluster's DNS may be behind the mesh.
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
            # Where SELinux enforces, other types than this one may not write to folders of the host. Ignored where there is none.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Some installers give the CNI folders to another user, and root without this may not write there then.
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
          # Ready: the mesh of this node is as it shall be. A roll-out waits for that.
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
            # Where SELinux enforces, other types than this one may not write to folders of the host. Ignored where there is none.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Links, addresses, routes, rules, nftables, WireGuard; and the CNI file, as above.
              add: [NET_ADMIN, DAC_OVERRIDE]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            - {name: wireguard, mountPath: /var/run/wireguard}
            - {name: cni-config, mountPath: /etc/cni/net.d}
      volumes:
        # The private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        - name: cni-config
          hostPath: {path: /etc/cni/net.d, type: DirectoryOrCreate}
        - name: cni-plugins
          hostPath: {path: /opt/cni/bin, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/tunnel.yaml
# Serves WireGuard where the kernel has none, and waits where it has.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: net-tunnel
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
      # Without versions: they alone are no reason to replace pods.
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
            # Where SELinux enforces, other types than this one may not write to folders of the host. Ignored where there is none.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Makes the link.
              add: [NET_ADMIN]
          volumeMounts:
            - {name: wireguard, mountPath: /var/run/wireguard}
            - {name: dev-net, mountPath: /dev/net}
      volumes:
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        # The folder, not /dev/net/tun itself: a node whose kernel has WireGuard may lack the device.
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
# Without caBundle: the webhook writes it, and renews it.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata:
  name: net-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
    release: prometheus
spec:
  # For Prometheus, also without its operator. What each means and what to do: docs/alerts.md
  groups:
    - name: kilomesh
      rules:
        - alert: KilomeshPeersSilent
          expr: kilomesh_silent_peers > 0
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: '{{ $labels.node }} has {{ $value }} WireGuard peers that should talk and do not.'
            runbook: docs/alerts.md#kilomeshpeerssilent
        - alert: KilomeshHostNotAsWanted
          expr: sum without (event) (increase(kilo_errors_total{event!="checkin"}[5m])) > 0
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: 'kg cannot make {{ $labels.node }} as it shall be, again and again.'
            runbook: docs/alerts.md#kilomeshhostnotaswanted
        - alert: KilomeshForwardingDropped
          expr: kilomesh_foreign_forward_drops > 0
          for: 5m
          labels: {severity: critical}
          annotations:
            summary: 'A firewall rule on {{ $labels.node }} that is not kg''s drops packets of the mesh.'
            runbook: docs/alerts.md#kilomeshforwardingdropped
        - alert: KilomeshAgentsDisagree
          # Where one Prometheus watches several clusters, `cluster` tells them apart.
          expr: max by (cluster) (kilo_nodes) != min by (cluster) (kilo_nodes)
          for: 10m
          labels: {severity: warning}
          annotations:
            summary: 'Agents see meshes of different sizes.'
            runbook: docs/alerts.md#kilomeshagentsdisagree
        - alert: KilomeshObjectsFaulty
          expr: max by (cluster, reason) (kilomesh_problems) > 0
          for: 15m
          labels: {severity: info}
          annotations:
            summary: '{{ $value }} Nodes or Peers are left out or corrected: {{ $labels.reason }}.'
            runbook: docs/alerts.md#kilomeshobjectsfaulty
        - alert: KilomeshWebhookCertificateEnds
          # It is renewed 30 days before its end.
          expr: min(kilomesh_webhook_certificate_expiry_timestamp_seconds) - time() < 25 * 86400
          for: 1h
          labels: {severity: warning}
          annotations:
            summary: 'The webhook has no certificate for the next 25 days: it was not made or not renewed.'
            runbook: docs/alerts.md#kilomeshwebhookcertificateends
---
# Source: kilomesh/templates/kubelet-guard.yaml
# A kubelet may change any annotation of its Node, so a node that was broken into could make itself the leader of any place. What agents write stays
# allowed: some agents of Kilo use the kubelet's kubeconfig.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
spec:
  # Each heartbeat of a kubelet passes here: an error of this rule must not cost a cluster its nodes.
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
        a kubelet may not change the annotations by which an administrator decides about the mesh;
        if your nodes set their own annotations, as on Talos, set the Kilomesh chart value nodeGuard.kubelets=false
---
# Source: kilomesh/templates/node-guard.yaml
# RBAC cannot say "its own Node": this does, by the node that the API server has put into the pod's token. So a node that was broken into can
# announce nothing in another's name.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-own-node
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    # Tokens of an API server before 1.30 name no node, and are used for up to an hour after its upgrade. Without check-ins all nodes would be gone
    # for each other until then; anything else waits for the next token.
    - name: checksIn
      expression: >-
        size(variables.nodes) == 0 && variables.after.all(name, name in ["kilo.squat.ai/last-seen", "kilomesh.io/agent"]
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.after)
  validations:
    - expression: request.name in variables.nodes || variables.checksIn
      messageExpression: >-
        size(variables.nodes) == 0 ? "an agent whose token names no node may check in and nothing else: restart its pod"
        : "the agent of " + variables.nodes[0] + " may not change Node " + request.name
    - expression: >-
        variables.after.all(name, name in variables.own
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.own || name in variables.after)
      message: an agent may change the annotations that it writes itself, and no others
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
# RBAC cannot name what does not exist yet. Who could make any Lease in kube-system could keep another program there from leading.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: net-own-lease
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
      message: an agent may make the Lease kilomesh-events, and no other
---
# Source: kilomesh/templates/kubelet-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: net-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
spec:
  policyName: net-own-lease
  validationActions: [Deny]
---
# Source: kilomesh/templates/test.yaml
# `helm test`: from a pod, every agent is asked by its node's address, so packets have to cross the mesh. The account exists only meanwhile.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/uninstall.yaml
# Before the chart is removed: every agent is replaced by `kg clean-up --wait`, and helm goes on when all nodes have reported. The account may
# change the agents' DaemonSet, so it exists only meanwhile.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: pre-delete
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/test.yaml
# CHECK_ACCESS in src/api/permissions.ts
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-test
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [net], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
# Source: kilomesh/templates/uninstall.yaml
# CLEAN_UP_ACCESS in src/api/permissions.ts
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: net-clean-up
  namespace: mesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: net
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # It stays until the next one, for `helm test --logs`.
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
    # A node without a CNI file.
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
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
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
      # Pods lose their network while it runs.
      hostNetwork: true
      priorityClassName: system-node-critical
      imagePullSecrets:
        - name: registry
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - {key: node-role.kubernetes.io/control-plane, operator: Exists}
        # A node without a CNI file.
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
