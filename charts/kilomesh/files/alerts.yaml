# Prometheus rules, usable with or without the Prometheus Operator. Runbooks are in docs/operate/alerts.md.
groups:
  - name: kilomesh
    rules:
      - alert: KilomeshPeersSilent
        expr: kilomesh_silent_peers > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.node }} has {{ $value }} WireGuard peers that do not respond.'
          runbook: docs/operate/alerts.md#kilomeshpeerssilent
      - alert: KilomeshPathBroken
        expr: kilomesh_broken_paths > 0
        # Longer than a change of leader, which repairs the paths by itself.
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.node }} has {{ $value }} broken {{ $labels.kind }} paths.'
          runbook: docs/operate/alerts.md#kilomeshpathbroken
      - alert: KilomeshGatewayFailed
        # Traffic has recovered, so nobody needs to be paged.
        expr: increase(kilomesh_failovers_total{reason="leader-failed"}[15m]) > 0
        labels: {severity: info}
        annotations:
          summary: '{{ $labels.node }} replaced a leader that stopped forwarding.'
          runbook: docs/operate/alerts.md#kilomeshgatewayfailed
      - alert: KilomeshFailoverBlocked
        expr: kilomesh_failover_problems > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Gateway failover does not work on {{ $labels.node }}: {{ $labels.reason }}.'
          runbook: docs/operate/alerts.md#kilomeshfailoverblocked
      - alert: KilomeshHostNotAsWanted
        expr: sum without (event) (increase(kilo_errors_total{event!="checkin"}[5m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The agent on {{ $labels.node }} repeatedly fails to configure its host.'
          runbook: docs/operate/alerts.md#kilomeshhostnotaswanted
      - alert: KilomeshForwardingDropped
        expr: kilomesh_foreign_forward_drops > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A firewall rule on {{ $labels.node }} that Kilomesh does not manage drops mesh traffic.'
          runbook: docs/operate/alerts.md#kilomeshforwardingdropped
      - alert: KilomeshAgentsDisagree
        # Grouped by `cluster`, because one Prometheus may scrape several clusters.
        expr: max by (cluster) (kilo_nodes) != min by (cluster) (kilo_nodes)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Agents disagree on the number of nodes in the mesh.'
          runbook: docs/operate/alerts.md#kilomeshagentsdisagree
      - alert: KilomeshObjectsFaulty
        expr: max by (cluster, reason) (kilomesh_problems) > 0
        for: 15m
        labels: {severity: info}
        annotations:
          summary: '{{ $value }} Nodes or Peers are excluded or only partly applied: {{ $labels.reason }}.'
          runbook: docs/operate/alerts.md#kilomeshobjectsfaulty
      - alert: KilomeshWebhookCertificateEnds
        # The webhook renews its certificate 30 days before it expires.
        expr: min(kilomesh_webhook_certificate_expiry_timestamp_seconds) - time() < 25 * 86400
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The webhook certificate is missing or expires within 25 days.'
          runbook: docs/operate/alerts.md#kilomeshwebhookcertificateends
