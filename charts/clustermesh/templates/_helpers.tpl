{{- /* Shared names and labels. The names follow the usual Helm conventions. */ -}}

{{- define "clustermesh.name" -}}
{{- .Values.nameOverride | default .Chart.Name | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "clustermesh.fullname" -}}
{{- $name := include "clustermesh.name" . -}}
{{- $own := contains $name .Release.Name | ternary .Release.Name (printf "%s-%s" .Release.Name $name) -}}
{{- .Values.fullnameOverride | default $own | trunc 50 | trimSuffix "-" -}}
{{- end -}}

{{- define "clustermesh.account" -}}
{{- .Values.serviceAccount.name | default (.Values.serviceAccount.create | ternary (include "clustermesh.fullname" .) "default") -}}
{{- end -}}

{{- define "clustermesh.selector" -}}
app.kubernetes.io/name: {{ include "clustermesh.name" . }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "clustermesh.labels" -}}
{{ include "clustermesh.selector" . }}
app.kubernetes.io/version: {{ include "clustermesh.labelValue" .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ include "clustermesh.labelValue" (printf "%s-%s" .Chart.Name .Chart.Version) }}
{{- end -}}

{{- /* Makes a version a valid label value. Versions may be too long, and Flux appends "+METADATA". */ -}}
{{- define "clustermesh.labelValue" -}}
{{ . | replace "+" "_" | trunc 63 | trimAll "-_." }}
{{- end -}}

{{- define "clustermesh.nodeSelector" -}}
nodeSelector: {{- merge (dict) (.Values.nodeSelector | default dict) (dict "kubernetes.io/os" "linux") | toYaml | nindent 2 }}
{{- end -}}

{{- define "clustermesh.subjects" -}}
subjects:
  - {kind: ServiceAccount, name: {{ include "clustermesh.account" . }}, namespace: {{ .Release.Namespace }}}
{{- end -}}
