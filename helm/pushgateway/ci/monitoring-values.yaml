# The Prometheus operator scrapes pushed metrics from the Service, and self-metrics from each replica.
serviceMonitor:
  enabled: true
  kind: ScrapeConfig
  namespace: null
  additionalLabels: {release: prometheus}
  telemetryPath: /metrics
  interval: 15s
  scrapeTimeout: 10s
  honorLabels: true
  scheme: https
  basicAuth:
    username: {name: scrape, key: username}
    password: {name: scrape, key: password}
  tlsConfig:
    ca:
      secret: {name: scrape, key: ca}
    insecureSkipVerify: false
  metricRelabelings:
    - action: drop
      regex: "debug_.*"
      sourceLabels: [__name__]
  relabelings:
    - targetLabel: cluster
      replacement: main
podMonitor:
  enabled: true
  namespace: monitoring
  additionalLabels: {release: prometheus}
  interval: 30s
  scrapeTimeout: 5s
  relabelings:
    - targetLabel: cluster
      replacement: main
  metricRelabelings:
    - action: drop
      regex: "debug_.*"
      sourceLabels: [__name__]
prometheusRule:
  enabled: true
  additionalLabels: {release: prometheus}
  namespace: monitoring
  selectors: {gateway: "", replicas: "", pushed: 'cluster="main"'}
  alertLabels: {team: platform}
  runbookUrl: https://wiki.example.com/quorumgate
  rules:
    QuorumgateReplicaDown: {for: 15m}
  batchJobs: {enabled: true, hourly: [sync], daily: [backup]}
dashboards:
  enabled: true
  namespace: grafana
  label: grafana_dashboard
  labelValue: "true"
  annotations: {grafana_folder: Batch}
