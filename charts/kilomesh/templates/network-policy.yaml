{{- if (.Values.networkPolicy).enabled }}
{{- $values := .Values.networkPolicy }}
{{- $name := printf "%s-policies" (include "kilomesh.name" .) }}
{{- if eq (.Values.cni.compatibility | default "") "cilium" }}
{{- fail "networkPolicy.enabled cannot be used with cni.compatibility=cilium, because Cilium enforces NetworkPolicies" }}
{{- end }}
{{- /* kube-router accepts one Service range for each family that it serves. */}}
{{- $ranges := dict }}
{{- range reverse (.Values.mesh.serviceCIDRs | default list) }}{{ $_ := set $ranges (ternary "IPv6" "IPv4" (contains ":" .)) . }}{{ end }}
{{- $families := $values.ipFamilies | default (keys $ranges) | default (list "IPv4") | sortAlpha }}
{{- /* kgctl takes a DaemonSet with the name label `kilomesh` for the agents'. */}}
{{- $selector := dict "app.kubernetes.io/name" "kube-router" "app.kubernetes.io/instance" .Release.Name "app.kubernetes.io/component" "network-policy" }}
{{- $labels := merge (dict) $selector (omit (include "kilomesh.labels" . | fromYaml) "app.kubernetes.io/version") }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
---
# kube-router waits for its caches of Services and EndpointSlices, and in older versions Endpoints, although its policy
# controller does not use them.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [endpoints, namespaces, pods, services], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [networking.k8s.io], resources: [networkpolicies], verbs: [list, watch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name }}
  labels: {{- toYaml $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
---
# Runs only kube-router's NetworkPolicy controller. Stopping or replacing it leaves its iptables rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels: {{- toYaml $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- toYaml $selector | nindent 6 }}
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ .Values.agent.maxUnavailable }}
  template:
    metadata:
      labels: {{- toYaml $selector | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      hostNetwork: true
      dnsPolicy: Default
      {{- include "kilomesh.placement" . | nindent 6 }}
      {{- include "kilomesh.nodeSelector" . | nindent 6 }}
      {{- with include "kilomesh.daemonSetTolerations" . }}{{ . | nindent 6 }}{{ end }}
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kube-router
          {{- /* `helm upgrade --reuse-values` from an older chart has no defaults for these values. */}}
          image: {{ $values.image | default "docker.io/cloudnativelabs/kube-router:v2.11.1" }}
          args:
            - --run-firewall=true
            - --run-router=false
            - --run-service-proxy=false
            - --hostname-override=$(NODE_NAME)
            {{- with include "kilomesh.kubeconfigMap" . }}{{ include "kilomesh.apiFlags" $ | nindent 12 }}{{ end }}
            - --enable-ipv4={{ has "IPv4" $families }}
            - --enable-ipv6={{ has "IPv6" $families }}
            {{- range $families }}{{ with get $ranges . }}
            - --service-cluster-ip-range={{ . }}
            {{- end }}{{ end }}
            - --health-port={{ $values.port | default 20244 }}
            {{- range $values.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- with .Values.api.server }}
            {{- $host := trimPrefix "https://" . }}
            {{- $port := regexFind ":[0-9]+$" $host }}
            # With --master instead, older versions of kube-router ignore the service account's token and CA.
            - {name: KUBERNETES_SERVICE_HOST, value: {{ trimSuffix $port $host | trimAll "[]" | quote }}}
            - {name: KUBERNETES_SERVICE_PORT, value: {{ trimPrefix ":" $port | default "443" | quote }}}
            {{- end }}
          ports:
            - {name: health, containerPort: {{ $values.port | default 20244 }}, protocol: TCP}
          readinessProbe:
            httpGet: {path: /healthz, port: health}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: health}
            # It is unhealthy until it has filled its caches, for which it allows a minute.
            initialDelaySeconds: 60
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          resources: {{- $values.resources | default (dict "requests" (dict "cpu" "10m" "memory" "64Mi")) | toYaml | nindent 12 }}
          {{- /* The image selects the host's iptables backend by replacing links in its own file system. */}}
          securityContext: {{- include "kilomesh.rootSecurityContext" . | replace "readOnlyRootFilesystem: true" "readOnlyRootFilesystem: false" | nindent 12 }}
              # For iptables and ipset.
              add: [NET_ADMIN, NET_RAW]
          volumeMounts:
            - {name: xtables-lock, mountPath: /run/xtables.lock}
            {{- if include "kilomesh.kubeconfigMap" . }}
            - {name: kubeconfig, mountPath: /etc/kubernetes/kubeconfig, readOnly: true}
            {{- end }}
      volumes:
        # iptables-legacy replaces whole tables, so all writers must hold this lock.
        - name: xtables-lock
          hostPath: {path: /run/xtables.lock, type: FileOrCreate}
        {{- with include "kilomesh.kubeconfigMap" . }}
        - name: kubeconfig
          configMap: {name: {{ . }}}
        {{- end }}
{{- end }}
