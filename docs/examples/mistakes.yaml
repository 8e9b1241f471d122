# A cluster with deliberate errors: nodes a and b share an internal IP, Peer a has the key of node d, and
# three allowed IPs have host bits set. No node has the kilomesh.io/agent annotation, so Kilo's rules apply.
# The plan reports what it ignores and why:
#   kg plan -f docs/examples/mistakes.yaml --encapsulate=never --hostname a
---
apiVersion: v1
kind: Node
metadata:
  name: a
  labels:
    topology.kubernetes.io/region: "1"
  annotations:
    kilo.squat.ai/endpoint: "10.1.0.1:51820"
    kilo.squat.ai/internal-ip: "192.168.0.1/32"
    kilo.squat.ai/key: "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
    kilo.squat.ai/last-seen: "1700000000"
    kilo.squat.ai/persistent-keepalive: "25"
spec:
  podCIDR: 10.2.1.0/24
---
apiVersion: v1
kind: Node
metadata:
  name: b
  labels:
    topology.kubernetes.io/region: "2"
  annotations:
    kilo.squat.ai/endpoint: "10.1.0.2:51820"
    kilo.squat.ai/internal-ip: "192.168.0.1/32"
    kilo.squat.ai/key: "AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI="
    kilo.squat.ai/last-seen: "1700000000"
    kilo.squat.ai/allowed-location-ips: "192.168.178.3/32"
spec:
  podCIDR: 10.2.2.0/24
---
apiVersion: v1
kind: Node
metadata:
  name: c
  labels:
    topology.kubernetes.io/region: "2"
  annotations:
    kilo.squat.ai/endpoint: "10.1.0.3:51820"
    kilo.squat.ai/internal-ip: "192.168.0.2/32"
    kilo.squat.ai/key: "AwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwMDAwM="
    kilo.squat.ai/last-seen: "1700000000"
spec:
  podCIDR: 10.2.3.0/24
---
apiVersion: v1
kind: Node
metadata:
  name: d
  labels:
    topology.kubernetes.io/region: "1"
  annotations:
    kilo.squat.ai/endpoint: "10.1.0.4:51820"
    kilo.squat.ai/internal-ip: ""
    kilo.squat.ai/key: "BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ="
    kilo.squat.ai/last-seen: "1700000000"
    kilo.squat.ai/force-internal-ip: "-"
spec:
  podCIDR: 10.2.4.0/24
---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: a
spec:
  publicKey: BAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQ=
  allowedIPs:
    - 10.5.0.1/24
    - 10.5.0.2/24
---
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: b
spec:
  publicKey: BQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQU=
  allowedIPs:
    - 10.5.0.3/24
  endpoint:
    dnsOrIP:
      ip: 192.168.0.1
    port: 51820
