addon_pushgateway: true
addon_prometheus_stack: true
