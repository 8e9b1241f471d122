# Three nodes in two locations. The leaders a1 and b1 have public addresses; a2 is reached through a1.
#   kg plan -f docs/examples/two-places.yaml --encapsulate=never --hostname a1
---
apiVersion: v1
kind: Node
metadata:
  name: a1
  labels:
    topology.kubernetes.io/region: A
  annotations:
    kilo.squat.ai/endpoint: "198.51.100.1:51820"
    kilo.squat.ai/internal-ip: "10.0.1.1/24"
    kilo.squat.ai/key: "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
    kilo.squat.ai/last-seen: "1700000000"
    kilomesh.io/agent: "0.1.0 1700000000"
spec:
  podCIDR: 10.244.0.0/24
---
apiVersion: v1
kind: Node
metadata:
  name: a2
  labels:
    topology.kubernetes.io/region: A
  annotations:
    kilo.squat.ai/endpoint: "10.0.1.2:51820"
    kilo.squat.ai/internal-ip: "10.0.1.2/24"
    kilo.squat.ai/key: "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI="
    kilo.squat.ai/last-seen: "1700000000"
    kilomesh.io/agent: "0.1.0 1700000000"
spec:
  podCIDR: 10.244.1.0/24
---
apiVersion: v1
kind: Node
metadata:
  name: b1
  labels:
    topology.kubernetes.io/region: B
  annotations:
    kilo.squat.ai/endpoint: "203.0.113.1:51820"
    kilo.squat.ai/internal-ip: "10.0.2.1/24"
    kilo.squat.ai/key: "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
    kilo.squat.ai/last-seen: "1700000000"
    kilomesh.io/agent: "0.1.0 1700000000"
spec:
  podCIDR: 10.244.2.0/24
