# A first replica from the newest backup in a bucket with its own CA, and further backups to that bucket.
replicaCount: 1
backup: {enabled: true, bucket: ":s3:backups/gate", bucketKeep: 30}
restore: {bucket: ":s3:backups/gate"}
bucketClient:
  existingSecret: bucket
  env: [{name: RCLONE_CA_CERT, value: /ca/ca.crt}]
  volumes: [{name: ca, configMap: {name: ca}}]
  volumeMounts: [{name: ca, mountPath: /ca}]
