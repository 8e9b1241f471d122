{{- $name := include "kilomesh.name" . }}
# `helm test` queries every agent from a pod, so that the requests cross the mesh. The account exists only
# while the test runs.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
  annotations: {{- include "kilomesh.testHook" "-2" | nindent 4 }}
---
# Must match CHECK_ACCESS in src/api/permissions.ts.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
  annotations: {{- include "kilomesh.testHook" "-2" | nindent 4 }}
rules:
  - {apiGroups: [apps], resources: [daemonsets], resourceNames: [{{ $name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
  annotations: {{- include "kilomesh.testHook" "-1" | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-test}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-test, namespace: {{ .Release.Namespace }}}
---
apiVersion: v1
kind: Pod
metadata:
  name: {{ $name }}-test
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    # Keep the pod until the next test, for `helm test --logs`.
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  serviceAccountName: {{ $name }}-test
  restartPolicy: Never
  {{- include "kilomesh.placement" . | nindent 2 }}
  {{- include "kilomesh.nodeSelector" . | nindent 2 }}
  {{- include "kilomesh.hookTolerations" . | nindent 2 }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    seccompProfile: {type: RuntimeDefault}
  containers:
    - name: kgctl
      image: {{ include "kilomesh.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      command: [kgctl, check]
      args:
        - --namespace={{ .Release.Namespace }}
        - --daemonset={{ $name }}
        - --port={{ .Values.agent.port }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
