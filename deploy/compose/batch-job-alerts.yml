# The first alert of helm/pushgateway/files/batch-job-alerts.yml. The others need a job's name or usual duration.
groups:
  - name: batch-jobs
    rules:
      - alert: BatchJobFailure
        expr: |-
          batch_job_success{job!=""} == 0
          unless push_time_seconds{job!=""} < ignoring (job_id) group_left ()
            max without (job_id) (push_time_seconds{job!=""} and batch_job_success{job!=""} > 0)
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: A batch job failed.
          description: 'The last run of {{ $labels.job }}{{ with $labels.instance }} on {{ . }}{{ end }} failed.'
          runbook_url: docs/runbooks.md#batchjobfailure
