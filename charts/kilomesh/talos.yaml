# Values for Talos Linux, with cluster.network.cni.name set to none and KubeSpan off.
api:
  # KubePrism, the load balancer for the API servers on every node: https://talos.dev/latest/kubernetes-guides/configuration/kubeprism
  server: https://localhost:7445
# The Talos kernel has WireGuard.
tunnel:
  enabled: false
# Talos applies machine.nodeAnnotations with the kubelet's credentials.
nodeGuard:
  kubelets: false
