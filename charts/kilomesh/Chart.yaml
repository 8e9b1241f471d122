apiVersion: v2
name: kilomesh
description: One encrypted layer-3 network for the nodes and pods of a cluster, over WireGuard
type: application
version: 0.2.0
appVersion: 0.2.0
# The ValidatingAdmissionPolicies are installed only on Kubernetes 1.30 and newer.
kubeVersion: ">=1.28.0-0"
keywords: [wireguard, cni, mesh, kilo]
