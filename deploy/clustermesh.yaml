# Generated from charts/. Install with: kubectl apply --server-side -f THIS-FILE
---
# Source: clustermesh/templates/account.yaml
# The controller's permissions in the hub. A test compares them with CONTROLLER_ACCESS in
# src/api/permissions.ts. In other clusters it uses the account that `kgctl clustermesh join` creates there.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: clustermesh
  namespace: kilo-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: clustermesh
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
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
  name: clustermesh
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: clustermesh}
subjects:
  - {kind: ServiceAccount, name: clustermesh, namespace: kilo-system}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: clustermesh
  namespace: kilo-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [get, patch]}
---
# Source: clustermesh/templates/account.yaml
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: clustermesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: clustermesh
  namespace: kilo-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: clustermesh}
subjects:
  - {kind: ServiceAccount, name: clustermesh, namespace: kilo-system}
---
# Source: clustermesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: clustermesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: clustermesh-accept}
subjects:
  - {kind: ServiceAccount, name: clustermesh, namespace: kilo-system}
---
# Source: clustermesh/templates/controller.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: clustermesh
  namespace: kilo-system
  labels:
    app.kubernetes.io/name: clustermesh
    app.kubernetes.io/instance: clustermesh
    app.kubernetes.io/version: "0.2.0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: clustermesh
      app.kubernetes.io/instance: clustermesh
  template:
    metadata:
      labels:
        app.kubernetes.io/name: clustermesh
        app.kubernetes.io/instance: clustermesh
    spec:
      serviceAccountName: clustermesh
      nodeSelector:
        kubernetes.io/os: linux
      # Spread the replicas, so that one node failure does not stop them all.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: clustermesh
              app.kubernetes.io/instance: clustermesh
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
            - --metrics-bind-address=:8080
            - --health-probe-bind-address=:8081
            - --accept-namespace=kube-system
            - --log-level=info
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            - {name: metrics, containerPort: 8080, protocol: TCP}
            - {name: health, containerPort: 8081, protocol: TCP}
          readinessProbe:
            httpGet: {path: /readyz, port: 8081}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: 8081}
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
