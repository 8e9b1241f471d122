{{- /* Names and labels that several files share. */ -}}

{{- define "kilomesh.name" -}}
{{- .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "kilomesh.selector" -}}
app.kubernetes.io/name: kilomesh
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "kilomesh.labels" -}}
{{ include "kilomesh.selector" . }}
app.kubernetes.io/version: {{ include "kilomesh.labelValue" .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "kilomesh.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end -}}

{{- /* A version may be long, or carry build metadata after a "+" as Flux's do. A label may not. */ -}}
{{- define "kilomesh.labelValue" -}}
{{ . | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end -}}

{{- define "kilomesh.nodeSelector" -}}
nodeSelector: {{- merge (dict) (.Values.nodeSelector | default dict) (dict "kubernetes.io/os" "linux") | toYaml | nindent 2 }}
{{- end -}}

{{- define "kilomesh.image" -}}
{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
{{- end -}}

{{- /* Where pods may run, and how they come by their image. */ -}}
{{- define "kilomesh.placement" -}}
priorityClassName: {{ .Values.priorityClassName }}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* Of the DaemonSets' pods. */ -}}
{{- define "kilomesh.everywhere" -}}
{{- with .Values.tolerations -}}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{- /* Of a pod that is started once: who tolerates all taints may be sent to a node that is down, and waits there for ever. */ -}}
{{- define "kilomesh.alive" -}}
tolerations:
  - {key: node-role.kubernetes.io/control-plane, operator: Exists}
  # A node without a CNI file.
  - {key: node.kubernetes.io/not-ready, operator: Exists}
  - {operator: Exists, effect: NoExecute}
  {{- range .Values.tolerations }}
  {{- if .key }}
  - {{ toJson . }}
  {{- end }}
  {{- end }}
{{- end -}}

{{- /* Root, because what it changes in the kernel is root's; and of root's powers only those named. */ -}}
{{- define "kilomesh.confined" -}}
runAsUser: 0
privileged: false
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
# Where SELinux enforces, other types than this one may not write to folders of the host. Ignored where there is none.
seLinuxOptions: {type: spc_t, level: s0}
capabilities:
  drop: [ALL]
{{- end -}}

{{- /* Flags that say how the API server is reached. */ -}}
{{- define "kilomesh.apiFlags" -}}
{{- if .Values.api.server -}}
- --master={{ .Values.api.server }}
{{- else if .Values.api.kubeconfig.configMap -}}
- --kubeconfig=/etc/kubernetes/kubeconfig/{{ .Values.api.kubeconfig.key }}
{{- end -}}
{{- end -}}

{{- /* Marks what exists only while the chart is removed; the argument is its place in the order. */ -}}
{{- define "kilomesh.uninstall" -}}
helm.sh/hook: pre-delete
helm.sh/hook-weight: {{ . | quote }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}

{{- /* The same for `helm test`. */ -}}
{{- define "kilomesh.test" -}}
helm.sh/hook: test
helm.sh/hook-weight: {{ . | quote }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
{{- end -}}

{{- /* OWN_ANNOTATIONS in src/mesh, compared by a test. Those by which an administrator decides, as leader and location, are not among them. */ -}}
{{- define "kilomesh.ownAnnotations" -}}
["kilo.squat.ai/endpoint", "kilo.squat.ai/internal-ip", "kilo.squat.ai/key", "kilo.squat.ai/last-seen",
"kilo.squat.ai/wireguard-ip", "kilo.squat.ai/discovered-endpoints", "kilo.squat.ai/granularity",
"kilo.squat.ai/cni-compatibility-ip", "kilomesh.io/agent"]
{{- end -}}
