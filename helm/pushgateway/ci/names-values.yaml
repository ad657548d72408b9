# Custom ports and the clean-up job, as other set-ups use them.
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
