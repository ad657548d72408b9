# One replica on an existing volume, restored from its newest backup.
replicaCount: 1
image:
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
persistentVolume:
  existingClaim: old-data
backup:
  enabled: true
  existingClaim: backups
  resources:
    limits: {memory: 256Mi}
restore:
  existingClaim: backups
rolloutGuard:
  enabled: false
resizeHook:
  enabled: false
