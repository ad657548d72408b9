# A weekly failover drill.
drill:
  enabled: true
  schedule: "0 10 * * 2"
  faults: [stop, transfer]
  args: [--rounds, 2]
  maxAgeHours: 180
