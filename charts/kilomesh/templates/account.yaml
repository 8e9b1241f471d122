# The agents' permissions. A test compares them with AGENT_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "kilomesh.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "kilomesh.name" . }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers/status], verbs: [patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "kilomesh.name" . }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "kilomesh.name" . }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "kilomesh.name" . }}, namespace: {{ .Release.Namespace }}}
---
# Only the agent that holds this Lease writes Events.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kilomesh.name" . }}-events-lease
  namespace: kube-system
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kilomesh-events], verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kilomesh.name" . }}-events-lease
  namespace: kube-system
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kilomesh.name" . }}-events-lease}
subjects:
  - {kind: ServiceAccount, name: {{ include "kilomesh.name" . }}, namespace: {{ .Release.Namespace }}}
---
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kilomesh.name" . }}-accept
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kilomesh.name" . }}-accept
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kilomesh.name" . }}-accept}
subjects:
  - {kind: ServiceAccount, name: {{ include "kilomesh.name" . }}, namespace: {{ .Release.Namespace }}}
---
# Nodes and Peers are cluster-scoped, so their Events go to the default namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "kilomesh.name" . }}-events
  namespace: default
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [events], verbs: [list, create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "kilomesh.name" . }}-events
  namespace: default
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "kilomesh.name" . }}-events}
subjects:
  - {kind: ServiceAccount, name: {{ include "kilomesh.name" . }}, namespace: {{ .Release.Namespace }}}
