global:
  scrape_interval: 15s
  evaluation_interval: 15s

rule_files: [alerts.yml, batch-job-alerts.yml]

scrape_configs:
  # Pushed metrics. All replicas serve the same data, so scrape only the load balancer.
  - job_name: pushgateway
    # A pushed series keeps the job and the instance that it was pushed with.
    honor_labels: true
    static_configs:
      - targets: [gateway:9091]

  # Each replica's self-metrics.
  - job_name: quorumgate
    metrics_path: /-/metrics
    static_configs:
      - targets: [gate-0:9091, gate-1:9091, gate-2:9091]
