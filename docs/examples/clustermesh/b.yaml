# The Nodes of cluster-b, which has no Peers yet.
apiVersion: v1
kind: Node
metadata:
  name: b1
  annotations:
    kilo.squat.ai/endpoint: "203.0.113.1:51820"
    kilo.squat.ai/internal-ip: "192.168.2.1/24"
    kilo.squat.ai/key: "CwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCwsLCws="
    kilo.squat.ai/wireguard-ip: "10.200.1.1/24"
    kilo.squat.ai/last-seen: "1700000000"
spec:
  podCIDR: 10.2.1.0/24
status:
  addresses:
    - { type: ExternalIP, address: 203.0.113.1 }
    - { type: InternalIP, address: 192.168.2.1 }
