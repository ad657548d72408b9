# The source of manifests/, which `make manifests` renders from the chart. See docs/setups/headless.md.
containerPortName: pushgateway
service:
  clusterIP: None
  portName: pushgateway
  targetPort: pushgateway
# A name server repeats the address of a replica that is about to stop: CoreDNS for up to 30 s.
extraArgs: [--cluster.shutdown-delay=35s]
terminationGracePeriodSeconds: 90
