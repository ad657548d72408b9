# For trying things out: what was pushed goes with the pod. See docs/setups/profiles.md.
replicaCount: 1
extraArgs: [--log.level=debug]
persistentVolume:
  enabled: false
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {memory: 128Mi}
