# Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/alerts.md.
groups:
  - name: clustermesh
    rules:
      - alert: ClusterMeshNobodyWrites
# `or vector(0)` makes this fire when no replica runs and the metric is absent.
        expr: (max(kilomesh_clustermesh_leading) or vector(0)) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'No controller replica holds the Lease, so changes in the clusters are not synchronized.'
          runbook: docs/alerts.md#clustermeshnobodywrites
      - alert: ClusterMeshClusterUnreachable
        expr: max by (cluster) (kilomesh_clustermesh_cluster_reachable) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The hub cannot reach cluster {{ $labels.cluster }}; its existing Peers are unchanged.'
          runbook: docs/alerts.md#clustermeshclusterunreachable
      - alert: ClusterMeshCredentialEnds
        expr: max by (cluster) (kilomesh_clustermesh_credential_ends_soon) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The credential for cluster {{ $labels.cluster }} expires soon and was not renewed.'
          runbook: docs/alerts.md#clustermeshcredentialends
      - alert: ClusterMeshBehind
        expr: max by (mesh, source, target) (kilomesh_clustermesh_behind_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: 'Peers of {{ $labels.source }} in {{ $labels.target }} have been out of sync for {{ $value | humanizeDuration }}.'
          runbook: docs/alerts.md#clustermeshbehind
