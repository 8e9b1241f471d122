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
