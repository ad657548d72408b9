# The first replica imports a Pushgateway's persistence file from a file server.
replicaCount: 1
extraArgs: [--storage.path, /data/gate]
restore:
  volume:
    csi: {driver: nfs.csi.k8s.io, volumeAttributes: {server: files.example.com, share: /old}}
  file: metrics.store
  replaceCluster: false
