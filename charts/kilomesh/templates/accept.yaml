{{- range $cluster, $_ := .Values.clusterAccess }}
{{- if not (get ($.Values.accept | default dict) $cluster) }}
{{- fail (printf "clusterAccess.%s needs accept.%s, because the list applies to those networks" $cluster $cluster) }}
{{- end }}
{{- end }}
{{- if not (kindIs "invalid" .Values.accept) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: clustermesh-accept
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
data:
  {{- range $cluster, $networks := .Values.accept }}
  {{ $cluster | quote }}: {{ join ", " $networks | quote }}
  {{- else }} {}
  {{- end }}
  {{- range $cluster, $entries := .Values.clusterAccess }}
  {{ printf "_allow.%s" $cluster | quote }}: {{ join ", " $entries | quote }}
  {{- end }}
{{- end }}
