# A ServiceMonitor that names files of Prometheus, as the community's chart allows.
serviceMonitor:
  enabled: true
  interval: 15s
  scrapeTimeout: 10s
  scheme: HTTPS
  bearerTokenFile: /etc/prometheus/secrets/gate/token
  tlsConfig: {caFile: /etc/prometheus/secrets/gate/ca.crt}
  relabelings:
    - {sourceLabels: [__meta_kubernetes_namespace], targetLabel: kubernetes_namespace}
  metricRelabelings:
    - {action: drop, sourceLabels: [__name__], regex: "debug_.*"}
