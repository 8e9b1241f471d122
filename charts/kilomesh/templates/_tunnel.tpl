{{- /*
How the tunnel DaemonSet is updated, as JSON.

Restarting a tunnel pod drops its node's WireGuard sessions. OnDelete avoids that, but Helm 4's --wait then
waits for pods that are never replaced. So KeepImage uses RollingUpdate, and copies from the installed
DaemonSet the fields that would restart the pods needlessly: the image tag, the log level, the affinity of a
finished migration, and the absence of the OS selector in chart 0.1.0.

KeepImage leaves an installed OnDelete in place. Its pods may be of any earlier template, and RollingUpdate would
replace them at once. The copied fields then keep the pods up to date, which satisfies --wait. The exception is a
renamed interface, for which the old pods are of no use.

`lookup` finds nothing under `helm template`. The strategy is then OnDelete.
*/ -}}
{{- define "kilomesh.tunnelUpdate" -}}
{{- $strategy := .Values.tunnel.updateStrategy | default "KeepImage" -}}
{{- $update := dict "rolling" (eq $strategy "RollingUpdate") "image" (include "kilomesh.image" .) "logLevel" .Values.agent.logLevel "selectsOS" true -}}
{{- $_ := set $update "selectsMigration" (include "kilomesh.mode" . | fromJson).migration -}}
{{- if and (eq $strategy "KeepImage") (lookup "apps/v1" "DaemonSet" .Release.Namespace "") -}}
  {{- $installed := lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-tunnel" (include "kilomesh.name" .)) -}}
  {{- $isOnDelete := eq (dig "spec" "updateStrategy" "type" "" $installed) "OnDelete" -}}
  {{- $isSameLink := dig "spec" "template" dict $installed | toJson | contains (printf "--interface=%s" .Values.mesh.interface | toJson) -}}
  {{- $_ := set $update "rolling" (not (and $isOnDelete $isSameLink)) -}}
  {{- if dig "spec" "template" "spec" "affinity" dict $installed | toJson | contains "kilomesh.io/migration" -}}
    {{- $_ := set $update "selectsMigration" true -}}
  {{- end -}}
  {{- $ready := dig "status" "numberReady" 0 $installed | int -}}
  {{- $scheduled := dig "status" "currentNumberScheduled" 0 $installed | int -}}
  {{- /* Do not keep the image of an unfinished rollout (it may be broken) or of another repository. */ -}}
  {{- if and $ready (eq $scheduled (dig "status" "updatedNumberScheduled" 0 $installed | int)) -}}
    {{- $pod := $installed.spec.template.spec -}}
    {{- range $pod.containers -}}
      {{- if and (eq .name "tunnel") (hasPrefix (printf "%s:" $.Values.image.repository) .image) -}}
        {{- $_ := set $update "image" .image -}}
        {{- $_ := set $update "selectsOS" (hasKey ($pod.nodeSelector | default dict) "kubernetes.io/os") -}}
        {{- range .args -}}
          {{- if hasPrefix "--log-level=" . }}{{ $_ := set $update "logLevel" (trimPrefix "--log-level=" .) }}{{ end -}}
        {{- end -}}
      {{- end -}}
    {{- end -}}
    {{- /* A pod on a Windows node never becomes ready, so in that case the selector is worth a restart. */ -}}
    {{- if and (not $update.selectsOS) (lt $ready $scheduled) -}}
      {{- range (lookup "v1" "Node" "" "").items -}}
        {{- if ne (dig "labels" "kubernetes.io/os" "linux" .metadata) "linux" }}{{ $_ := set $update "selectsOS" true }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- toJson $update -}}
{{- end -}}
