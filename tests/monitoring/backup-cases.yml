# Cases for backup-alerts.yml, in the format of cases.yml.

QuorumgateBackupOverdue:
  - when: one of two schedules has stopped
    at: 26h
    series:
      quorumgate_backup_last_success_timestamp_seconds{backup="a"}: 0+0x1560
      quorumgate_backup_last_success_timestamp_seconds{backup="b"}: 0+0x1440 86400+0x120
    fires: The last successful backup of a was 1d 2h 0m 0s ago.
    labels: {backup: a}
  - when: a backup is slow
    at: 24h50m
    series:
      quorumgate_backup_last_success_timestamp_seconds{backup="a"}: 0+0x1560

QuorumgateBackupMissing:
  - when: no backup has ever succeeded
    at: 26h
    series: {}
    fires: No successful backup is recorded.
    labels: {}
  - when: the first backup is not due yet
    at: 24h
    series: {}
  - when: the first backup has succeeded
    at: 26h
    series:
      quorumgate_backup_last_success_timestamp_seconds{backup="a"}: _x1440 86400+0x120
