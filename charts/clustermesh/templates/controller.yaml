{{- $metricsPort := regexFind "[0-9]+$" .Values.metricsBindAddress }}
{{- $healthPort := regexFind "[0-9]+$" .Values.healthProbeBindAddress }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "clustermesh.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  selector:
    matchLabels: {{- include "clustermesh.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "clustermesh.selector" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "clustermesh.account" . }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- include "clustermesh.nodeSelector" . | nindent 6 }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      # Spread the replicas, so that one node failure does not stop them all.
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "clustermesh.selector" . | nindent 14 }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: manager
          image: {{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [kg, clustermesh]
          args:
            - --leader-elect={{ .Values.leaderElect }}
            - --metrics-bind-address={{ .Values.metricsBindAddress }}
            - --health-probe-bind-address={{ .Values.healthProbeBindAddress }}
            - --accept-namespace={{ .Values.acceptNamespace }}
            - --log-level={{ .Values.logLevel }}
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
          ports:
            {{- if ne $metricsPort "0" }}
            - {name: metrics, containerPort: {{ $metricsPort }}, protocol: TCP}
            {{- end }}
            {{- if not (has $healthPort (list "0" $metricsPort)) }}
            - {name: health, containerPort: {{ $healthPort }}, protocol: TCP}
            {{- end }}
          {{- if ne $healthPort "0" }}
          readinessProbe:
            httpGet: {path: /readyz, port: {{ $healthPort }}}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: {{ $healthPort }}}
            initialDelaySeconds: 15
            periodSeconds: 20
            timeoutSeconds: 5
          {{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
{{- if gt (int .Values.replicaCount) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "clustermesh.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "clustermesh.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "clustermesh.selector" . | nindent 6 }}
{{- end }}
