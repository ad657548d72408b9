# The source of manifests/ and jsonnet/objects.json, which `make manifests` renders from the chart.
# See docs/setups/kube-prometheus.md.
extraArgs:
  - --web.enable-lifecycle
  - --persistence.file=/data/metrics
  - --persistence.interval=5m
resources:
  requests: {cpu: 50m, memory: 50Mi}
  limits: {cpu: 200m, memory: 200Mi}
# Admits every address, even if other policies of the namespace deny it.
networkPolicy:
  allowAll: true
service:
  extraPorts: [80]
cleanup:
  enabled: true

podMonitor: &monitor
  enabled: true
  namespace: ""
  additionalLabels: {release: kube-prometheus}
  interval: 15s
serviceMonitor:
  <<: *monitor
  # Needs no Role for Prometheus in the gateway's namespace.
  kind: ScrapeConfig
prometheusRule:
  enabled: true
  namespace: ""
  additionalLabels: {release: kube-prometheus, prometheus: k8s, role: alert-rules}
  batchJobs: {enabled: true, daily: [daily-backup]}
dashboards:
  enabled: true
  namespace: ""
