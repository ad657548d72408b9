# For a kube-prometheus-stack that selects all ServiceMonitors, but ScrapeConfigs only by label.
serviceMonitor: {enabled: true}
