{{- $name := include "clustermesh.fullname" . }}
# The controller's permissions in the hub. A test compares them with CONTROLLER_ACCESS in
# src/api/permissions.ts. In other clusters it uses the account that `kgctl clustermesh join` creates there.
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "clustermesh.account" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
{{ include "clustermesh.subjects" . }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [f27237f1.squat.ai], verbs: [get, patch]}
  {{- with .Values.kubeconfigSecrets }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson . }}, verbs: [list, watch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
{{ include "clustermesh.subjects" . }}
---
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-accept
  namespace: {{ .Values.acceptNamespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-accept
  namespace: {{ .Values.acceptNamespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-accept}
{{ include "clustermesh.subjects" . }}
