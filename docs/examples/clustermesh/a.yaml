# The Nodes and Peers of cluster-a. The Peer for b1 has an outdated endpoint, so the controller updates it.
# The Peer laptop does not belong to the ClusterMesh and is left alone.
apiVersion: v1
kind: Node
metadata:
  name: a1
  annotations:
    kilo.squat.ai/endpoint: "198.51.100.1:51820"
    kilo.squat.ai/internal-ip: "192.168.1.1/24"
    kilo.squat.ai/key: "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
    kilo.squat.ai/wireguard-ip: "10.200.0.1/24"
    kilo.squat.ai/last-seen: "1700000000"
spec:
  podCIDR: 10.1.1.0/24
status:
  addresses:
    - { type: ExternalIP, address: 198.51.100.1 }
    - { type: InternalIP, address: 192.168.1.1 }
---
apiVersion: v1
kind: Node
metadata:
  name: a2
  annotations:
    kilo.squat.ai/last-seen: "1700000000"
spec:
  podCIDR: 10.1.2.0/24
---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: production--cluster-b--b1
  labels:
    kilo-clustermesh.io/mesh: production
    kilo-clustermesh.io/source-cluster: cluster-b
spec:
  allowedIPs: [10.112.0.0/12, 10.2.1.0/24, 10.200.1.1/32, 192.168.2.1/32]
  endpoint: { dnsOrIP: { ip: 203.0.113.7 }, port: 51820 }
  persistentKeepalive: 25
  publicKey: "CwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCws="
---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: laptop
spec:
  allowedIPs: [10.5.0.1/32]
  publicKey: "ZGRkZGRkZGRkZGRkZGRkZGRkZGRkZGRkZGRkZGRkZGQ="
