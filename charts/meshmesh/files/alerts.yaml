# Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/operate/alerts.md.
groups:
  - name: meshmesh
    rules:
      - alert: MeshmeshDown
        expr: absent(kilomesh_meshmesh_gossip_health_score)
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'kg meshmesh is not running, so Cilium does not learn of changes in other clusters.'
          runbook: docs/operate/alerts.md#meshmeshdown
      - alert: MeshmeshClusterUnreachable
        expr: max by (cluster) (kilomesh_meshmesh_cluster_reachable) == 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Cluster {{ $labels.cluster }} does not answer gossip.'
          runbook: docs/operate/alerts.md#meshmeshclusterunreachable
      - alert: MeshmeshLinkDown
        expr: max by (cluster) (kilomesh_meshmesh_link_up) == 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The clustermesh-apiserver of {{ $labels.cluster }} cannot be read with the written configuration.'
          runbook: docs/operate/alerts.md#meshmeshlinkdown
      - alert: MeshmeshProblem
        expr: max by (code) (kilomesh_meshmesh_problems{severity="error"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'kg meshmesh reports the error {{ $labels.code }}.'
          runbook: docs/operate/alerts.md#meshmeshproblem
      - alert: MeshmeshCertificateExpires
        expr: min by (certificate, cluster) (kilomesh_meshmesh_certificate_expiry_timestamp_seconds) - time() < 7 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'A ClusterMesh certificate ({{ $labels.certificate }}) expires within 7 days.'
          runbook: docs/operate/alerts.md#meshmeshcertificateexpires
