# Generated from charts/. Install with: kubectl apply --server-side -f THIS-FILE
---
# Source: kilomesh/templates/account.yaml
# The agents' permissions. A test compares them with AGENT_ACCESS in src/api/permissions.ts.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
---
# Source: kilomesh/templates/crds.yaml
# Generated from src/api/crds.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: peers.kilo.squat.ai
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: kilo.squat.ai
  scope: Cluster
  names:
    kind: Peer
    listKind: PeerList
    plural: peers
    singular: peer
    shortNames:
      - kp
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Accepted
          type: string
          jsonPath: .status.conditions[?(@.type=='Accepted')].status
        - name: Allowed IPs
          type: string
          jsonPath: .spec.allowedIPs
        - name: Public Key
          type: string
          jsonPath: .spec.publicKey
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=='Accepted')].reason
          priority: 1
        - name: Endpoint IP
          type: string
          jsonPath: .spec.endpoint.dnsOrIP.ip
          priority: 1
        - name: Endpoint DNS
          type: string
          jsonPath: .spec.endpoint.dnsOrIP.dns
          priority: 1
        - name: Port
          type: integer
          jsonPath: .spec.endpoint.port
          priority: 1
        - name: Keepalive
          type: integer
          jsonPath: .spec.persistentKeepalive
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          type: object
          description: A WireGuard peer outside the cluster, such as a laptop, a server or a node of another cluster.
          required:
            - spec
          properties:
            apiVersion:
              type: string
            kind:
              type: string
            metadata:
              type: object
            spec:
              type: object
              description: The peer's WireGuard configuration.
              required:
                - allowedIPs
                - publicKey
              x-kubernetes-validations:
                - rule: '!has(self.access) || size(self.allowedIPs) == 0'
                  message: with spec.access, allowedIPs must be an empty list; move its items to spec.access.allowedIPs
              properties:
                access:
                  type: object
                  description: Limits what the peer may reach, or for how long. Agents that cannot enforce this ignore the peer, because its allowed IPs are here too.
                  required:
                    - allowedIPs
                  properties:
                    allow:
                      type: array
                      description: What the peer may reach, such as `10.96.4.7:5432/tcp`, `10.0.3.0/24`, `mesh` or `internet`. Without it, the cluster's default applies.
                      items:
                        type: string
                    allowedIPs:
                      type: array
                      description: Takes the place of `spec.allowedIPs`, which must be an empty list.
                      items:
                        type: string
                    expires:
                      type: string
                      format: date-time
                      description: When all access ends, in RFC 3339.
                allowedIPs:
                  type: array
                  description: Networks behind the peer, as CIDRs. The mesh routes them to the peer and accepts packets from them.
                  items:
                    type: string
                endpoint:
                  type: object
                  description: The peer's initial endpoint. Without it, the peer must initiate the handshake.
                  required:
                    - dnsOrIP
                    - port
                  properties:
                    dnsOrIP:
                      type: object
                      description: A DNS name or an IP address.
                      properties:
                        dns:
                          type: string
                          description: A DNS name.
                        ip:
                          type: string
                          description: An IPv4 or IPv6 address.
                    port:
                      type: integer
                      format: int32
                      description: UDP port.
                      maximum: 65535
                persistentKeepalive:
                  type: integer
                  description: Seconds between the keepalive packets that the peer sends, or 0 for none. Required behind NAT.
                presharedKey:
                  type: string
                  description: 'An optional WireGuard preshared key: 32 bytes in base64.'
                publicKey:
                  type: string
                  description: 'The peer''s WireGuard public key: 32 bytes in base64.'
                  x-kubernetes-validations:
                    - rule: self.matches('^\\s*([A-Za-z0-9+/][\\r\\n]*){43}=\\s*$')
                      message: 'must be a WireGuard public key: 32 bytes in base64, as `wg pubkey` prints it'
            status:
              type: object
              description: Whether the mesh accepts the peer. Handshakes and traffic are reported as metrics.
              properties:
                conditions:
                  type: array
                  description: The latest observations of the object's state, as standard Kubernetes conditions.
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys:
                    - type
                  items:
                    type: object
                    required:
                      - type
                      - status
                      - reason
                      - message
                      - lastTransitionTime
                    properties:
                      type:
                        type: string
                      status:
                        type: string
                      reason:
                        type: string
                      message:
                        type: string
                      lastTransitionTime:
                        type: string
                        format: date-time
                      observedGeneration:
                        type: integer
                        format: int64
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kilomesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [list, watch, patch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers], verbs: [list, watch]}
  - {apiGroups: [kilo.squat.ai], resources: [peers/status], verbs: [patch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kilomesh
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: kilomesh}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
# Only the agent that holds this Lease writes Events.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [kilomesh-events], verbs: [get, patch]}
---
# Source: kilomesh/templates/account.yaml
# Reads the ConfigMap that lists the networks this cluster accepts from other clusters.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [""], resources: [configmaps], resourceNames: [clustermesh-accept], verbs: [list, watch]}
---
# Source: kilomesh/templates/account.yaml
# Nodes and Peers are cluster-scoped, so their Events go to the default namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kilomesh-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
rules:
  - {apiGroups: [""], resources: [events], verbs: [list, create, patch]}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-events-lease
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-events-lease}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-accept
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-accept}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/account.yaml
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kilomesh-events
  namespace: default
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: kilomesh-events}
subjects:
  - {kind: ServiceAccount, name: kilomesh, namespace: kube-system}
---
# Source: kilomesh/templates/agent.yaml
# The per-node agent. Stopping or replacing it leaves links, routes and rules in place.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kilomesh
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/component: agent
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: kilomesh
      app.kubernetes.io/component: agent
  updateStrategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 10%
  template:
    metadata:
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: kilomesh
        app.kubernetes.io/component: agent
    spec:
      serviceAccountName: kilomesh
      hostNetwork: true
      # Resolve endpoint names with the node's resolver, because cluster DNS may depend on the mesh.
      dnsPolicy: Default
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: kg
          image: kilomesh/kg:0.2.0
          imagePullPolicy: IfNotPresent
          command: [kg]
          args:
            - --hostname=$(NODE_NAME)
            - --master=https://127.0.0.1:6444
            - --encapsulate=always
            - --subnet=10.4.0.0/16
            - --mesh-granularity=location
            - --topology-label=topology.kubernetes.io/region
            - --port=51820
            - --mtu=auto
            - --interface=kilo0
            - --internal-cidr=$(NODE_IP)/32
            - --cni=false
            - --compatibility=flannel
            - --local=false
            - --wireguard=tunnel
            - --accept-namespace=kube-system
            - --listen=:1107
            - --log-level=info
          env:
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - name: NODE_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
          ports:
            - {name: metrics, containerPort: 1107, protocol: TCP}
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
          resources:
            requests:
              cpu: 10m
              memory: 64Mi
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # NET_ADMIN is for links, routes, nftables and WireGuard; NET_RAW for the pings of
              # `kgctl doctor`; DAC_OVERRIDE for the CNI directory.
              add: [NET_ADMIN, NET_RAW]
          volumeMounts:
            - {name: state, mountPath: /var/lib/kilo}
            - {name: wireguard, mountPath: /var/run/wireguard}
      volumes:
        # Holds the node's private key.
        - name: state
          hostPath: {path: /var/lib/kilo, type: DirectoryOrCreate}
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/tunnel.yaml
# Runs wireguard-go on nodes without kernel WireGuard, and idles on the others.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: kilomesh-tunnel
  namespace: kube-system
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
    app.kubernetes.io/component: tunnel
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: kilomesh
      app.kubernetes.io/instance: kilomesh
      app.kubernetes.io/component: tunnel
  # A restart drops the node's WireGuard sessions, so a pod is replaced only when you delete it.
  updateStrategy:
    type: OnDelete
  template:
    metadata:
      # No version labels here, so that a new chart version alone does not restart the pods.
      labels:
        app.kubernetes.io/name: kilomesh
        app.kubernetes.io/instance: kilomesh
        app.kubernetes.io/component: tunnel
    spec:
      automountServiceAccountToken: false
      hostNetwork: true
      dnsPolicy: Default
      terminationGracePeriodSeconds: 5
      priorityClassName: system-node-critical
      nodeSelector:
        kubernetes.io/os: linux
      tolerations:
        - operator: Exists
      securityContext:
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: tunnel
          image: kilomesh/kg:0.2.0
          imagePullPolicy: IfNotPresent
          command: [kg, tunnel]
          args:
            - --interface=kilo0
            - --log-level=info
          resources:
            requests:
              cpu: 10m
              memory: 48Mi
          securityContext:
            runAsUser: 0
            privileged: false
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            # Under SELinux, only this type may write to host directories. It is ignored without SELinux.
            seLinuxOptions: {type: spc_t, level: s0}
            capabilities:
              drop: [ALL]
              # Needed to create the interface.
              add: [NET_ADMIN]
          volumeMounts:
            - {name: wireguard, mountPath: /var/run/wireguard}
            - {name: dev-net, mountPath: /dev/net}
      volumes:
        - name: wireguard
          hostPath: {path: /var/run/wireguard, type: DirectoryOrCreate}
        # Mount the directory, because a node with kernel WireGuard may have no /dev/net/tun.
        - name: dev-net
          hostPath: {path: /dev/net, type: DirectoryOrCreate}
---
# Source: kilomesh/templates/kubelet-guard.yaml
# A kubelet can change any annotation of its Node, so a compromised node could make itself the leader of any
# location. The annotations that agents write stay allowed, because some Kilo agents use the kubelet's kubeconfig.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kilomesh-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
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
        ["kilo.squat.ai/endpoint", "kilo.squat.ai/internal-ip", "kilo.squat.ai/key", "kilo.squat.ai/last-seen",
        "kilo.squat.ai/wireguard-ip", "kilo.squat.ai/discovered-endpoints", "kilo.squat.ai/granularity",
        "kilo.squat.ai/cni-compatibility-ip", "kilomesh.io/agent"]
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
# Source: kilomesh/templates/node-guard.yaml
# RBAC cannot limit an agent to its own Node. This policy does, using the node name in the pod's token, so that
# a compromised node cannot change another node's key or endpoint.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kilomesh-own-node
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], operations: [UPDATE], resources: [nodes]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:kube-system:kilomesh"
  variables:
    - name: nodes
      expression: >-
        "authentication.kubernetes.io/node-name" in request.userInfo.extra ? request.userInfo.extra["authentication.kubernetes.io/node-name"] : []
    - name: own
      expression: >-
        ["kilo.squat.ai/endpoint", "kilo.squat.ai/internal-ip", "kilo.squat.ai/key", "kilo.squat.ai/last-seen",
        "kilo.squat.ai/wireguard-ip", "kilo.squat.ai/discovered-endpoints", "kilo.squat.ai/granularity",
        "kilo.squat.ai/cni-compatibility-ip", "kilomesh.io/agent"]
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
# Source: kilomesh/templates/node-guard.yaml
# RBAC cannot limit `create` to one name. An agent that could create any Lease in kube-system could block the
# leader election of another component.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: kilomesh-own-lease
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - {apiGroups: [coordination.k8s.io], apiVersions: [v1], operations: [CREATE], resources: [leases]}
  matchConditions:
    - name: an-agent
      expression: request.userInfo.username == "system:serviceaccount:kube-system:kilomesh"
  validations:
    - expression: object.metadata.name == "kilomesh-events"
      message: an agent may create only the Lease kilomesh-events
---
# Source: kilomesh/templates/kubelet-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kilomesh-kubelets
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  policyName: kilomesh-kubelets
  validationActions: [Deny]
---
# Source: kilomesh/templates/node-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kilomesh-own-node
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  policyName: kilomesh-own-node
  validationActions: [Deny]
---
# Source: kilomesh/templates/node-guard.yaml
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: kilomesh-own-lease
  labels:
    app.kubernetes.io/name: kilomesh
    app.kubernetes.io/instance: kilomesh
    app.kubernetes.io/version: "0.2.0"
spec:
  policyName: kilomesh-own-lease
  validationActions: [Deny]
