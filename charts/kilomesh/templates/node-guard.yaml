{{- if and .Values.nodeGuard.enabled (semverCompare ">=1.30-0" .Capabilities.KubeVersion.Version) }}
# RBAC cannot limit an agent to its own Node. This policy does, using the node name in the pod's token, so that
# a compromised node cannot change another node's key or endpoint.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kilomesh.name" . }}-own-node
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:{{ .Release.Namespace }}:{{ include "kilomesh.name" . }}"
  variables:
    - name: nodes
      expression: >-
        "authentication.kubernetes.io/node-name" in request.userInfo.extra ? request.userInfo.extra["authentication.kubernetes.io/node-name"] : []
    - name: own
      expression: >-
        {{- include "kilomesh.ownAnnotations" . | nindent 8 }}
    - name: before
      expression: "has(oldObject.metadata.annotations) ? oldObject.metadata.annotations : {}"
    - name: after
      expression: "has(object.metadata.annotations) ? object.metadata.annotations : {}"
    # Tokens issued before Kubernetes 1.30 have no node name and stay in use for up to an hour after an upgrade.
    # Allow check-ins with them, or every node would drop out of the mesh. Other changes wait for a new token.
    - name: checksIn
      expression: >-
        size(variables.nodes) == 0 && variables.after.all(name, name in ["kilo.squat.ai/last-seen", "kilomesh.io/agent"]
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.after)
  validations:
    - expression: request.name in variables.nodes || variables.checksIn
      messageExpression: >-
        size(variables.nodes) == 0 ? "an agent whose token has no node name may only check in; restart its pod"
        : "the agent of " + variables.nodes[0] + " may not change Node " + request.name
    - expression: >-
        variables.after.all(name, name in variables.own
        || (name in variables.before && variables.before[name] == variables.after[name]))
        && variables.before.all(name, name in variables.own || name in variables.after)
      message: an agent may change only the annotations that agents write
    - expression: >-
        object.spec == oldObject.spec
        && has(object.metadata.labels) == has(oldObject.metadata.labels)
        && (!has(object.metadata.labels) || object.metadata.labels == oldObject.metadata.labels)
        && has(object.metadata.finalizers) == has(oldObject.metadata.finalizers)
        && (!has(object.metadata.finalizers) || object.metadata.finalizers == oldObject.metadata.finalizers)
        && has(object.metadata.ownerReferences) == has(oldObject.metadata.ownerReferences)
        && (!has(object.metadata.ownerReferences) || object.metadata.ownerReferences == oldObject.metadata.ownerReferences)
      message: an agent may change annotations only
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kilomesh.name" . }}-own-node
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  policyName: {{ include "kilomesh.name" . }}-own-node
  validationActions: [Deny]
---
# RBAC cannot limit `create` to one name. An agent that could create any Lease in kube-system could block the
# leader election of another component.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "kilomesh.name" . }}-own-lease
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:{{ .Release.Namespace }}:{{ include "kilomesh.name" . }}"
  validations:
    - expression: object.metadata.name == "kilomesh-events"
      message: an agent may create only the Lease kilomesh-events
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "kilomesh.name" . }}-own-lease
  labels: {{- include "kilomesh.labels" . | nindent 4 }}
spec:
  policyName: {{ include "kilomesh.name" . }}-own-lease
  validationActions: [Deny]
{{- end }}
