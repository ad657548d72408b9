# Not among the manifests, so that backups outlive them.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: pushgateway-backup
  namespace: monitoring
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 5Gi}}
