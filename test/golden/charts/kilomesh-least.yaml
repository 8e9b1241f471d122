---
# Source: kilomesh/templates/account.yaml
# Who the agents are, and what they may do: AGENT_ACCESS in src/api/permissions.ts, compared by a test.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
---
# Source: kilomesh/templates/accept.yaml
apiVersion: v1
kind: ConfigMap
metadata:
  name: clustermesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
data: {}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kilomesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers/status], verbs: [patch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kilomesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kilomesh}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
# One agent of the mesh writes Events: who holds this Lease.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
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
  name: kilomesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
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
  name: kilomesh-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
rules:
  - {apiGroups: [""], resources: [events], verbs: [list, create, patch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-events-lease}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-accept}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-events}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/agent.yaml
# The agent of each node. Stopping or replacing it leaves links, routes and rules standing.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
    app.kubernetes.io/component: agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: kilomesh
      app.kubernetes.io/component: agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      # Without versions: they alone are no reason to replace pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: kilomesh
        app.kubernetes.io/component: agent
    spec:
      serviceAccountName: kilomesh
      hostNetwork: true
      # Names of endpoints are looked up as the node does: the cluster's DNS may be behind the mesh.
      dnsPolicy: Default
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kg
          image: kilomesh/kg:0.1.0
          imagePullPolicy: IfNotPresent
          command: [kg]
          args:
            - --hostname=$(NODE_NAME)
            - --encapsulate=never
            - --subnet=10.4.0.0/16
            - --mesh-granularity=location
            - --topology-label=topology.kubernetes.io/region
            - --port=51820
            - --mtu=auto
            - --interface=kilo0
            - --cni=false
            - --wireguard=kernel
            - --accept-namespace=kube-system
            - --listen=:1107
            - --log-level=info
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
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
              add: [NET_ADMIN]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
      volumes:
        # The private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/test.yaml
# `helm test`: from a pod, every agent is asked by its node's address, so packets have to cross the mesh. The account exists only meanwhile.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/test.yaml
# CHECK_ACCESS in src/api/permissions.ts
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [kilomesh], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
# Source: kilomesh/templates/test.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-test}
subjects:
  - {kind: ServiceAccount, name: kilomesh-test, namespace: kube-system}
---
# Source: kilomesh/templates/test.yaml
apiVersion: v1
kind: Pod
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.1.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.1.0
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # It stays until the next one, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  serviceAccountName: kilomesh-test
  restartPolicy: Never
  priorityClassName: system-node-critical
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
      image: kilomesh/kg:0.1.0
      imagePullPolicy: IfNotPresent
      command: [kgctl, check]
      args:
        - --namespace=kube-system
        - --daemonset=kilomesh
        - --port=1107
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
