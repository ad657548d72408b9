# Ports as other set-ups have them, and their clean-up.
containerPortName: pushgateway
service:
  targetPort: pushgateway
  extraPorts: [80]
cleanup:
  enabled: true
  schedule: "@hourly"
  olderThan: 12h
  keepScheduled: false
  match: '{job=~"ci-.*"}'
