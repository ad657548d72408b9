# Too little disk and memory.
persistentVolume: {enabled: true, size: 256Mi}
resources: {limits: {memory: 64Mi}}
