# Generated from charts/. Install with: kubectl apply --server-side -f THIS-FILE
---
# Source: meshmesh/templates/podmonitor.yaml
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: meshmesh
  namespace: "kube-system"
  labels:
    app.kubernetes.io/name: meshmesh
    app.kubernetes.io/instance: "meshmesh"
    app.kubernetes.io/version: "0.2.0"
spec:
  selector:
    matchLabels:
      app.kubernetes.io/name: meshmesh
      app.kubernetes.io/instance: "meshmesh"
  podMetricsEndpoints:
    - port: metrics
      interval: 30s
      # Keep the metrics' own `cluster` label, which a target label of the same name would otherwise replace.
      honorLabels: true
