# For development: pushed metrics are lost when the pod is deleted. See docs/setups/profiles.md.
replicaCount: 1
extraArgs: [--log.level=debug]
persistentVolume:
  enabled: false
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 128Mi}
