{{- $mode := include "kilomesh.mode" . | fromJson -}}
# The per-node agent. Stopping or replacing it leaves links, routes and rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ include "kilomesh.name" . }}
  namespace: {{ .Release.Namespace }}
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
    app.kubernetes.io/component: agent
spec:
  selector:
    matchLabels: {{- include "kilomesh.selector" . | nindent 6 }}
      app.kubernetes.io/component: agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: {{ .Values.agent.maxUnavailable }}
  template:
    metadata:
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels: {{- include "kilomesh.selector" . | nindent 8 }}
        app.kubernetes.io/component: agent
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      {{- with .Values.podAnnotations }}
      annotations: {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "kilomesh.name" . }}
      hostNetwork: true
      # Resolve endpoint names with the node's resolver, because cluster DNS may depend on the mesh.
      dnsPolicy: Default
      {{- if $mode.migration }}
      {{- include "kilomesh.priorityAndPullSecrets" . | nindent 6 }}
      # Kilo runs on the other nodes. On a switching node, the host port delays this pod until Kilo's is gone.
      {{- include "kilomesh.migrationAffinity" (list . "In" (list "switching" "kilomesh")) | nindent 6 }}
      {{- else }}
      {{- include "kilomesh.placement" . | nindent 6 }}
      {{- end }}
      {{- include "kilomesh.nodeSelector" . | nindent 6 }}
      {{- with include "kilomesh.daemonSetTolerations" . }}{{ . | nindent 6 }}{{ end }}
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      {{- if $mode.cni }}
      initContainers:
        - name: install-cni
          image: {{ include "kilomesh.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [kg, install-cni]
          securityContext: {{- include "kilomesh.rootSecurityContext" . | nindent 12 }}
              # Some installers make another user the owner of the CNI directories.
              add: [DAC_OVERRIDE]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            - {name: cni-plugins, mountPath: /host/opt/cni/bin}
      {{- end }}
      containers:
        - name: kg
          image: {{ include "kilomesh.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [kg]
          args:
            - --hostname=$(NODE_NAME)
            {{- with include "kilomesh.apiFlags" . }}{{ . | nindent 12 }}{{ end }}
            - --encapsulate={{ $mode.encapsulate }}
            {{- if .Values.mesh.vxlan }}
            {{- if not $mode.local }}{{ fail "mesh.vxlan cannot be used with cni.compatibility or mesh.local=false" }}{{ end }}
            - --vxlan
            {{- end }}
            - --subnet={{ .Values.mesh.subnet }}
            - --mesh-granularity={{ .Values.mesh.granularity }}
            - --topology-label={{ .Values.mesh.topologyLabel }}
            - --port={{ .Values.mesh.port }}
            - --mtu={{ .Values.mesh.mtu }}
            - --interface={{ .Values.mesh.interface }}
            {{- range .Values.mesh.serviceCIDRs }}
            - --service-cidr={{ . }}
            {{- end }}
            {{- range .Values.mesh.internalCIDRs }}
            - --internal-cidr={{ . }}
            {{- end }}
            {{- if $mode.internalIPFromNode }}
            - --internal-cidr=$(NODE_IP)/32
            {{- end }}
            - --cni={{ $mode.cni }}
            {{- if and $mode.cni .Values.cni.bandwidth }}
            - --cni-bandwidth
            {{- end }}
            {{- with .Values.cni.compatibility }}
            - --compatibility={{ . }}
            {{- end }}
            {{- range .Values.cni.overlayAllow }}
            - --overlay-allow={{ . }}
            {{- end }}
            {{- if not $mode.local }}
            - --local=false
            {{- end }}
            {{- if eq (toString .Values.mesh.blockLocationIPs) "false" }}
            - --block-location-ips=false
            {{- end }}
            {{- if eq (toString .Values.mesh.peerAccess) "mesh" }}
            - --peer-access=mesh
            {{- end }}
            {{- if eq (toString .Values.mesh.relay) "false" }}
            - --relay=false
            {{- end }}
            {{- if $mode.forwardRules }}
            - --iptables-forward-rules
            {{- end }}
            {{- if eq (toString .Values.agent.probePaths) "false" }}
            - --probe-paths=false
            {{- end }}
            {{- if eq (toString .Values.agent.checkIns) "false" }}
            {{- if .Values.migration.enabled }}
            {{- fail "Kilo needs check-ins; set agent.checkIns=true while migration.enabled is true" }}
            {{- end }}
            - --check-ins=false
            {{- end }}
            {{- with .Values.failover }}
            {{- if eq (toString .enabled) "false" }}
            - --failover=false
            {{- end }}
            {{- with .port }}
            - --failover-port={{ . }}
            {{- end }}
            {{- with .timeout }}
            - --failover-timeout={{ . }}
            {{- end }}
            {{- with .hold }}
            - --failover-hold={{ . }}
            {{- end }}
            {{- end }}
            - --wireguard={{ ternary "tunnel" "kernel" .Values.tunnel.enabled }}
            - --accept-namespace={{ .Release.Namespace }}
            - --listen={{ if not .Values.agent.listenOnAllAddresses }}[$(NODE_IP)]{{ end }}:{{ .Values.agent.port }}
            - --log-level={{ .Values.agent.logLevel }}
            {{- range .Values.agent.extraArgs }}
            - {{ . | quote }}
            {{- end }}
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            {{- if or $mode.internalIPFromNode (not .Values.agent.listenOnAllAddresses) }}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
          ports:
            - {name: metrics, containerPort: {{ .Values.agent.port }}, protocol: TCP}
          # The agent is ready once it has configured its node. A rolling update waits for that.
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /livez, port: metrics}
            initialDelaySeconds: 10
            periodSeconds: 20
            timeoutSeconds: 5
            failureThreshold: 5
          resources: {{- toYaml .Values.agent.resources | nindent 12 }}
          securityContext: {{- include "kilomesh.rootSecurityContext" . | nindent 12 }}
              # NET_ADMIN is for links, routes, nftables and WireGuard; NET_RAW for the pings of
              # `kgctl doctor`; DAC_OVERRIDE for the CNI directory.
              add: [NET_ADMIN, NET_RAW{{ if $mode.cni }}, DAC_OVERRIDE{{ end }}]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            {{- if .Values.tunnel.enabled }}
            - {name: wireguard, mountPath: /var/run/wireguard}
            {{- end }}
            {{- if $mode.cni }}
            - {name: cni-config, mountPath: /etc/cni/net.d}
            - {name: net-sysctls, mountPath: /host/proc/sys/net}
            {{- end }}
            {{- if $mode.xtablesLock }}
            - {name: xtables-lock, mountPath: /run/xtables.lock}
            {{- end }}
            {{- if include "kilomesh.kubeconfigMap" . }}
            - {name: kubeconfig, mountPath: /etc/kubernetes/kubeconfig, readOnly: true}
            {{- end }}
      volumes:
        # Holds the node's private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
        {{- if .Values.tunnel.enabled }}
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        {{- end }}
        {{- if $mode.cni }}
        - name: cni-config
          hostPath: {path: {{ .Values.cni.configFolder }}, type: DirectoryOrCreate}
        - name: cni-plugins
          hostPath: {path: {{ .Values.cni.pluginFolder }}, type: DirectoryOrCreate}
        # For IPv6 forwarding. The container's own /proc/sys is read-only.
        - name: net-sysctls
          hostPath: {path: /proc/sys/net, type: Directory}
        {{- end }}
        {{- if $mode.xtablesLock }}
        # iptables-legacy replaces whole tables, so all writers must hold this lock.
        - name: xtables-lock
          hostPath: {path: /run/xtables.lock, type: FileOrCreate}
        {{- end }}
        {{- with include "kilomesh.kubeconfigMap" . }}
        - name: kubeconfig
          configMap: {name: {{ . }}}
        {{- end }}
