apiVersion: v2
name: meshmesh
description: Configures Cilium ClusterMesh from gossip between the clusters
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.28.0-0"
keywords: [cilium, clustermesh, multi-cluster, gossip]
