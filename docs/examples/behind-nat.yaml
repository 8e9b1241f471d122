# Like two-places.yaml, but b1 is behind NAT: it has a private endpoint and a keepalive annotation.
# a1 publishes the public endpoint at which it has observed b1. The Peer lap is a laptop.
#   kg plan -f docs/examples/behind-nat.yaml --encapsulate=never --peer lap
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
    kilo.squat.ai/discovered-endpoints: "{\"AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM=\":{\"IP\":\"203.0.113.9\",\"Port\":40001,\"Zone\":\"\"}}"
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
    kilo.squat.ai/endpoint: "192.168.1.5:51820"
    kilo.squat.ai/internal-ip: "10.0.2.1/24"
    kilo.squat.ai/key: "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
    kilo.squat.ai/last-seen: "1700000000"
    kilomesh.io/agent: "0.1.0 1700000000"
    kilo.squat.ai/persistent-keepalive: "10"
spec:
  podCIDR: 10.244.2.0/24
---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: lap
spec:
  publicKey: CQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQk=
  allowedIPs:
    - 10.5.0.1/32
