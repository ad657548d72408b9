# Scrapes continue without a quorum.
staleReads:
  enabled: true
  maxStaleness: 30m
serviceMonitor:
  enabled: true
