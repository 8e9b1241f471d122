# Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/operate/alerts.md.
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
          runbook: docs/operate/alerts.md#clustermeshnobodywrites
      - alert: ClusterMeshClusterUnreachable
        expr: max by (cluster) (kilomesh_clustermesh_cluster_reachable) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The hub cannot reach cluster {{ $labels.cluster }}; its existing Peers are unchanged.'
          runbook: docs/operate/alerts.md#clustermeshclusterunreachable
      - alert: ClusterMeshCredentialEnds
        expr: max by (cluster) (kilomesh_clustermesh_credential_ends_soon) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The credential for cluster {{ $labels.cluster }} expires soon and was not renewed.'
          runbook: docs/operate/alerts.md#clustermeshcredentialends
      - alert: ClusterMeshBehind
        expr: max by (mesh, source, target) (kilomesh_clustermesh_behind_seconds) > 900
        labels: {severity: warning}
        annotations:
          summary: 'Peers of {{ $labels.source }} in {{ $labels.target }} have been out of sync for {{ $value | humanizeDuration }}.'
          runbook: docs/operate/alerts.md#clustermeshbehind
      - alert: ClusterMeshServicesNotReady
        expr: max by (mesh, cluster) (kilomesh_clustermesh_services_ready) == 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Multi-cluster Services are not synchronized with cluster {{ $labels.cluster }}.'
          runbook: docs/operate/alerts.md#clustermeshservicesnotready
      - alert: ClusterMeshEndpointsExpired
        expr: max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints_expired) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} is unreachable, and the other clusters no longer use its endpoints.'
          runbook: docs/operate/alerts.md#clustermeshendpointsexpired
      - alert: ClusterMeshEndpointsLeftOut
        expr: max by (mesh, cluster) (kilomesh_clustermesh_service_endpoints_left_out) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} leaves out {{ $value }} endpoints, because their addresses are not allowed or not accepted.'
          runbook: docs/operate/alerts.md#clustermeshendpointsleftout
      - alert: ClusterMeshExportsFaulty
        expr: max by (mesh, cluster, state) (kilomesh_clustermesh_service_exports{state=~"invalid|conflict"}) > 0
        for: 1h
        labels: {severity: info}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} has {{ $value }} ServiceExports in the state {{ $labels.state }}.'
          runbook: docs/operate/alerts.md#clustermeshexportsfaulty
