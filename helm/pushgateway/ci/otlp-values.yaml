# Totals of OpenTelemetry metrics, by service and environment.
otlp:
  enabled: true
  cumulative: sum
  groupBy: [deployment.environment.name]
