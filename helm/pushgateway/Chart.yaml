apiVersion: v2
name: pushgateway
description: A replicated Prometheus Pushgateway that does not lose pushes
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.27.0-0"
keywords: [prometheus, pushgateway, metrics, raft, high-availability]
