# Generated from charts/. Install with: kubectl apply --server-side -f THIS-FILE
---
# Source: kilomesh/templates/webhook.yaml
# The webhook's permissions. A test compares them with WEBHOOK_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
---
# Source: kilomesh/templates/webhook.yaml
# The webhook stores its certificate here for all replicas. The chart creates the empty Secret, because the
# permission to create Secrets would let the webhook obtain the token of any ServiceAccount in the namespace.
apiVersion: v1
kind: Secret
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
type: Opaque
---
# Source: kilomesh/templates/webhook.yaml
# Lets the webhook set the caBundle of its own configuration, and warn of duplicate public keys.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kilomesh-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - apiGroups: [admissionregistration.k8s.io]
    resources: [validatingwebhookconfigurations]
    resourceNames: [kilomesh-webhook]
    verbs: [list, watch, patch]
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kilomesh-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kilomesh-webhook}
subjects:
  - {kind: ServiceAccount, name: kilomesh-webhook, namespace: kube-system}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: [kilomesh-webhook], verbs: [list, watch, patch]}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-webhook}
subjects:
  - {kind: ServiceAccount, name: kilomesh-webhook, namespace: kube-system}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: v1
kind: Service
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  selector:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/component: webhook
  ports:
    - {name: https, port: 443, targetPort: https}
---
# Source: kilomesh/templates/webhook.yaml
apiVersion: apps/v1
kind: Deployment
metadata:
  name: kilomesh-webhook
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: kilomesh
      app.kubernetes.io/component: webhook
  template:
    metadata:
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: kilomesh
        app.kubernetes.io/component: webhook
    spec:
      serviceAccountName: kilomesh-webhook
      nodeSelector:
        kubernetes.io/os: linux
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: webhook
          image: kilomesh/kg:0.2.0
          imagePullPolicy: IfNotPresent
          command: [kg, webhook]
          args:
            - --name=kilomesh-webhook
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
  name: kilomesh-webhook
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
webhooks:
  - name: peers.kilo.squat.ai
    clientConfig:
      service: {name: kilomesh-webhook, namespace: kube-system, path: /validate}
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
      service: {name: kilomesh-webhook, namespace: kube-system, path: /validate}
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
