apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: lap
spec:
  allowedIPs:
  - 10.5.0.1/32
  persistentKeepalive: 10
  presharedKey: Y2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2NjY2M=
  publicKey: UFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFBQUFA=
