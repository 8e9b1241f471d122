# kubectl apply --server-side -f docs/clustermesh-crd.yaml
# Generated from src/clustermesh/api/crd.ts.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: clustermeshes.kilo.squat.ai
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  group: kilo.squat.ai
  scope: Namespaced
  names:
    kind: ClusterMesh
    listKind: ClusterMeshList
    plural: clustermeshes
    singular: clustermesh
    shortNames:
      - cm
      - cmesh
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
      additionalPrinterColumns:
        - name: Ready
          type: string
          jsonPath: .status.conditions[?(@.type=='Ready')].status
        - name: Clusters
          type: string
          jsonPath: .status.clustersReady
        - name: Peers
          type: string
          jsonPath: .status.peersReady
        - name: Reason
          type: string
          jsonPath: .status.conditions[?(@.type=='Ready')].reason
          priority: 1
        - name: Age
          type: date
          jsonPath: .metadata.creationTimestamp
      schema:
        openAPIV3Schema:
          type: object
          description: A set of clusters joined into one network, in which all pods can reach each other.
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
              description: The member clusters and their networks.
              required:
                - clusters
              properties:
                clusters:
                  type: array
                  description: The clusters of the mesh.
                  minItems: 2
                  maxItems: 128
                  items:
                    type: object
                    required:
                      - name
                      - allowedNetworks
                    x-kubernetes-validations:
                      - rule: self.local || has(self.kubeconfigSecretRef)
                        message: a cluster that is not local needs a kubeconfigSecretRef
                    properties:
                      name:
                        type: string
                        description: Name of the cluster in this mesh. Peers carry it as a label.
                        maxLength: 63
                        pattern: ^[a-z0-9]([a-z0-9\-]{0,61}[a-z0-9])?$
                      local:
                        type: boolean
                        description: Whether this is the cluster in which the controller runs.
                        default: false
                      kubeconfigSecretRef:
                        type: object
                        description: Reference to the cluster's kubeconfig, in a Secret in the namespace of this object.
                        required:
                          - name
                          - key
                        properties:
                          name:
                            type: string
                            description: Name of the Secret.
                          key:
                            type: string
                            description: Key in its data.
                      allowedNetworks:
                        type: array
                        description: 'IPv4 and IPv6 CIDRs that the cluster may announce: pod, tunnel, service and host networks.'
                        minItems: 1
                        maxItems: 64
                        items:
                          type: string
                          maxLength: 49
                          x-kubernetes-validations:
                            - rule: '!self.contains('':'') ? self.matches(''^((25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])[.]){3}(25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])/(3[0-2]|[12]?[0-9])$'') : self.contains(''.'') ? self.matches(''^[0-9a-fA-F:]+:[0-9]+([.][0-9]+){3}/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'') : self.matches(''^([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?(::([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?)?/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'') && self.contains(''::'') != self.matches(''([^:/]+:+){7}[^:/]'')'
                              message: must be a CIDR, such as 10.0.0.0/16 or fd00::/48
                      wireguardPort:
                        type: integer
                        description: WireGuard UDP port for endpoints that are derived from a node's ExternalIP.
                        default: 51820
                        minimum: 1
                        maximum: 65535
                      persistentKeepalive:
                        type: integer
                        description: Seconds between keepalive packets, or 0 to disable them. The mesh uses the highest value of all clusters.
                        minimum: 0
                        maximum: 65535
                      topologyLabel:
                        type: string
                        description: 'Node label that names a node''s location. Must match the cluster''s agents. Default: topology.kubernetes.io/region'
                        maxLength: 317
                      wireguardCIDR:
                        type: string
                        maxLength: 49
                        x-kubernetes-validations:
                          - rule: '!self.contains('':'') ? self.matches(''^((25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])[.]){3}(25[0-5]|(2[0-4]|1[0-9]|[1-9]?)[0-9])/(3[0-2]|[12]?[0-9])$'') : self.contains(''.'') ? self.matches(''^[0-9a-fA-F:]+:[0-9]+([.][0-9]+){3}/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'') : self.matches(''^([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?(::([0-9a-fA-F]{1,4}(:[0-9a-fA-F]{1,4}){0,7})?)?/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'') && self.contains(''::'') != self.matches(''([^:/]+:+){7}[^:/]'')'
                            message: must be a CIDR, such as 10.0.0.0/16 or fd00::/48
                        description: 'CIDR of the nodes'' tunnel addresses (the agents'' --subnet). Default: taken from the nodes'' annotations.'
                  x-kubernetes-validations:
                    - rule: self.all(a, self.exists_one(b, b.name == a.name))
                      message: cluster names must be unique
                    - rule: self.filter(c, c.local).size() <= 1
                      message: at most one cluster can be local
                strictNetworks:
                  type: boolean
                  description: Reject every address outside allowedNetworks, including individual node addresses. Traffic from the host network of such a node is then dropped by the other clusters.
                services:
                  type: object
                  description: 'Multi-cluster Services: a ServiceExport in one cluster becomes a ServiceImport in all of them.'
                  required:
                    - enabled
                  properties:
                    enabled:
                      type: boolean
                      description: Whether Services are shared. Turning it off removes all imported Services.
                    endpointRetentionSeconds:
                      type: integer
                      description: 'Seconds for which a cluster''s endpoints stay imported while its API server is unreachable. Default: 300'
                      minimum: 0
                      maximum: 2592000
            status:
              type: object
              description: Observed state of the mesh.
              properties:
                clustersReady:
                  type: string
                  description: Clusters that are ready, out of all clusters.
                peersReady:
                  type: string
                  description: Peers that are up to date, out of all desired Peers.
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
                clusters:
                  type: array
                  description: Status of each cluster in the spec.
                  items:
                    type: object
                    required:
                      - name
                      - registeredPeers
                      - skippedNodes
                    properties:
                      name:
                        type: string
                        description: Name of the cluster in the spec.
                      registeredPeers:
                        type: integer
                        description: 'Up-to-date Peers that represent this cluster: the lowest count among the other clusters.'
                      skippedNodes:
                        type: integer
                        description: Number of nodes excluded from the mesh. See problems for the reasons.
                      networks:
                        type: array
                        description: Networks that this mesh has claimed for the cluster. Another mesh that claims them later is blocked.
                        items:
                          type: string
                      anchor:
                        type: string
                        description: Node whose Peer carries the networks that belong to no single node, such as the service CIDR.
                      leaders:
                        type: array
                        description: Leader of each location.
                        items:
                          type: object
                          required:
                            - location
                            - node
                          properties:
                            location:
                              type: string
                              description: Name of the location.
                            node:
                              type: string
                              description: Name of the node.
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
                      problems:
                        type: array
                        description: Problems with this cluster's nodes, networks and credentials, grouped by reason.
                        items:
                          type: object
                          required:
                            - reason
                            - count
                            - message
                          properties:
                            reason:
                              type: string
                              description: Stable, machine-readable reason.
                            count:
                              type: integer
                              description: Number of problems with this reason.
                            message:
                              type: string
                              description: Message of the first problem.
                      targets:
                        type: array
                        description: State of this cluster's Peers in each other cluster.
                        items:
                          type: object
                          required:
                            - name
                            - peers
                          properties:
                            name:
                              type: string
                              description: Name of the target cluster.
                            peers:
                              type: integer
                              description: Number of up-to-date Peers in the target cluster.
                            synced:
                              type: string
                              format: date-time
                              description: Last time the Peers in the target cluster reached the desired state.
                            held:
                              type: integer
                              description: Number of Peers whose removal is postponed because too many would be removed at once.
                            error:
                              type: string
                              description: Last error, while writes to the target cluster fail.
