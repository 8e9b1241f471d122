# A Peer that claims addresses it does not own. Combine it with two-places.yaml to see which claims are rejected:
#   kg plan -f docs/examples/two-places.yaml -f docs/examples/thief.yaml --encapsulate=never --hostname b1
apiVersion: kilo.squat.ai/v1alpha1
kind: Peer
metadata:
  name: thief
spec:
  publicKey: CQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQkJCQk=
  allowedIPs:
    - 10.244.1.0/24 # the pod CIDR of node a2
    - 10.244.1.5/32 # one pod on a2
    - 192.0.2.80/32 # a server outside the mesh
