{{- if .Values.podMonitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "clustermesh.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
    {{- with .Values.podMonitor.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels: {{- include "clustermesh.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ .Values.podMonitor.interval }}
      # Keep the metrics' own `cluster` label, which a target label of the same name would otherwise replace.
      honorLabels: true
{{- end }}
