---
# Source: kilomesh/templates/account.yaml
# The agents' permissions. A test compares them with AGENT_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kilomesh}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
# Only the agent that holds this Lease writes Events.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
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
  name: kilomesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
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
  name: kilomesh-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-events}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/agent.yaml
# The per-node agent. Stopping or replacing it leaves links, routes and rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: kilomesh
        app.kubernetes.io/component: agent
    spec:
      serviceAccountName: kilomesh
      hostNetwork: true
      # Resolve endpoint names with the node's resolver, because cluster DNS may depend on the mesh.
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
          image: kilomesh/kg:0.2.0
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
              add: [NET_ADMIN, NET_RAW]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
      volumes:
        # Holds the node's private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/test.yaml
# `helm test` queries every agent from a pod, so that the requests cross the mesh. The account exists only
# while the test runs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
  annotations:
    helm.sh/hook: test
    helm.sh/hook-weight: "-2"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
---
# Source: kilomesh/templates/test.yaml
# Must match CHECK_ACCESS in src/api/permissions.ts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-test
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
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
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/managed-by: Helm
    helm.sh/chart: kilomesh-0.2.0
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # Keep the pod until the next test, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  serviceAccountName: kilomesh-test
  restartPolicy: Never
  priorityClassName: system-node-critical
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
      image: kilomesh/kg:0.2.0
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
