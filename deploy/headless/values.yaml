# The source of manifests/, which `make manifests` renders from the chart. See docs/setups/headless.md.
containerPortName: pushgateway
# Admits every address, even if other policies of the namespace deny it.
networkPolicy:
  allowAll: true
service:
  clusterIP: None
  portName: pushgateway
  targetPort: pushgateway
# DNS keeps returning the address of a terminating replica; CoreDNS caches it for up to 30 s.
extraArgs: [--cluster.shutdown-delay=35s]
terminationGracePeriodSeconds: 90
