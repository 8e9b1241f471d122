apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: east-2
spec:
  allowedIPs:
  - 10.244.0.0/24
  - 10.0.1.1/32
  - 10.244.1.0/24
  - 10.0.1.2/32
  - 10.4.0.1/32
  - 10.96.0.0/12
  endpoint:
    dnsOrIP:
      ip: 198.51.100.2
    port: 51821
  publicKey: AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=
