# Alerts for the backups that `quorumgate ctl snapshot report` records. Load this file only if you take backups.
# Replace both 25 hours if they are not daily. The chart adds these rules with backup.enabled.
groups:
  - name: quorumgate-backups
    rules:
      # Uses the last 5 minutes while the scrape fails. Replace job="pushgateway" if your scrape has other labels.
      - alert: QuorumgateBackupOverdue
        expr: |-
          time() - max by (backup) (
            max_over_time(quorumgate_backup_last_success_timestamp_seconds{backup!=""}[5m])
              unless on () min(up{job="pushgateway"}) == 1
            or quorumgate_backup_last_success_timestamp_seconds{backup!=""}) > 25 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: Backups have stopped.
          description: 'The last successful backup of {{ $labels.backup }} was {{ $value | humanizeDuration }} ago.'
          runbook_url: docs/runbooks.md#quorumgatebackupoverdue

      # Delayed, because the first backup of a new cluster is not due yet.
      - alert: QuorumgateBackupMissing
        expr: absent(quorumgate_backup_last_success_timestamp_seconds{backup!=""})
        for: 25h
        labels: {severity: warning}
        annotations:
          summary: No backup has succeeded.
          description: 'No successful backup{{ with $labels.backup }} of {{ . }}{{ end }} is recorded.'
          runbook_url: docs/runbooks.md#quorumgatebackupmissing
