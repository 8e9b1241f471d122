apiVersion: v2
name: clustermesh
description: Joins clusters whose nodes run Kilo or Kilomesh into one encrypted network
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.28.0-0"
keywords: [wireguard, multi-cluster, mesh, kilo]
