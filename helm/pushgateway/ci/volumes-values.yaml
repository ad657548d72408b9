# Custom volume settings, and backups on an existing claim.
replicaCount: 7
persistentVolume:
  enabled: true
  accessModes: [ReadWriteOncePod]
  annotations: {example.com/snapshots: daily}
  mountPath: /var/lib/quorumgate
  size: 20Gi
  storageClass: fast
  subPath: gate
persistentVolumeLabels: {tier: fast}
persistentVolumeClaimRetentionPolicy:
  whenDeleted: Delete
  whenScaled: Delete
backup:
  enabled: true
  schedule: "*/15 * * * *"
  keep: 96
  existingClaim: backups
