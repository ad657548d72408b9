# False removes the release.
addon_pushgateway: false
# Monitors, alerts and dashboards for the Prometheus in the same namespace.
addon_prometheus_stack: false

pushgateway_replicas: 3
# False is not safe for production: deleting two of three pods stops the gateway until an operator
# recovers it, and deleting all three loses every metric. True needs a default storage class.
pushgateway_persistence_enabled: false
pushgateway_persistence_size: 2Gi
pushgateway_ingress_enabled: false
pushgateway_ingress_host: pushgateway.local
# Each gets the alert BatchJobMissing.
pushgateway_hourly_jobs: []
# Empty for an image that the nodes have already.
pushgateway_image_registry: ""
# Any other values of the chart.
pushgateway_values: {}

pushgateway_release: prometheus-pushgateway
pushgateway_namespace: monitoring
pushgateway_timeout: 5m
# Both are on the Ansible control node.
pushgateway_chart: "{{ role_path }}/../../../../helm/pushgateway"
pushgateway_kubeconfig: "{{ lookup('env', 'KUBECONFIG') }}"
