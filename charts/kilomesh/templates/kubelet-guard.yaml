{{- if and .Values.nodeGuard.enabled .Values.nodeGuard.kubelets (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
# A kubelet can change any annotation of its Node, so a compromised node could make itself the leader of any
# location. The annotations that agents write stay allowed, because some Kilo agents use the kubelet's kubeconfig.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kilomesh.name" . }}-kubelets
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  # This policy sees every kubelet heartbeat, so an evaluation error must not block the request.
  failurePolicy: Ignore
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [CREATE, UPDATE], resources: [nodes, nodes/status]}
  matchConditions:
    - name: a-kubelet
      expression: request.userInfo.username.startsWith("system:node:")
  variables:
    - name: own
      expression: >-
        {{- include "kilomesh.ownAnnotations" . | nindent 8 }}
    - name: before
      expression: "oldObject != null && has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
  validations:
    - expression: >-
        variables.after.all(name, !(name.startsWith("kilo.squat.ai/") || name.startsWith("kilomesh.io/")) || name in variables.own
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, !(name.startsWith("kilo.squat.ai/") || name.startsWith("kilomesh.io/")) || name in variables.own
        || name in variables.after)
      message: >-
        a kubelet may not change the annotations that configure the mesh;
        if your nodes set their own annotations, as on Talos, set the Kilomesh chart value nodeGuard.kubelets=false
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kilomesh.name" . }}-kubelets
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  policyName: {{ include "kilomesh.name" . }}-kubelets
  validationActions: [Deny]
{{- end }}
