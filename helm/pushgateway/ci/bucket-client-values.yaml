# Hourly backups on a claim and in a bucket, with the AWS CLI in place of rclone.
replicaCount: 1
backup: {enabled: true, schedule: "7 * * * *", maxAgeHours: 3, existingClaim: backups, bucket: "s3://backups/gate"}
restore: {bucket: "s3://backups/gate", file: quorumgate-2026-01-02T03-07-00Z.snapshot}
bucketClient:
  image: amazon/aws-cli
  uploadCommand: [aws, s3, sync, $(BACKUP_DIR), $(BUCKET), --exclude, "*.part-*"]
  downloadCommand: [aws, s3, cp, $(BUCKET)/$(BACKUP_FILE), $(BACKUP_DIR)/]
