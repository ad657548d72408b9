{{- $values := .Values.prometheusRule | default dict }}
{{- if $values.enabled }}
{{- $groups := (.Files.Get "files/alerts.yml" | fromYaml).groups }}
{{- if ($values.batchJobs).enabled }}
{{- $groups = concat $groups (.Files.Get "files/batch-job-alerts.yml" | fromYaml).groups }}
{{- else if (.Values.drill).enabled }}
{{- /* Only the first rule, BatchJobFailure, and only for the drill. */}}
{{- $group := first (.Files.Get "files/batch-job-alerts.yml" | replace `job!=""` `job="quorumgate_drill"` | fromYaml).groups }}
{{- $groups = append $groups (set $group "rules" (slice $group.rules 0 1)) }}
{{- end }}
{{- $backups := (include "pushgateway.backupAlerts" . | fromYaml).groups }}
{{- include "pushgateway.refuseAlerts" (dict "root" . "groups" (concat $groups $backups)) }}
{{- if include "pushgateway.backupMayNotReport" . }}
{{- /* Omits the last rule, QuorumgateBackupMissing. */}}
{{- range $backups }}{{ $_ := set . "rules" (initial .rules) }}{{ end }}
{{- end }}
{{- if .Values.backup.enabled }}
{{- $groups = concat $groups $backups }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "pushgateway.monitorMetadata" (dict "root" . "values" $values) | nindent 2 }}
spec:
  groups:
    {{- range $groups }}
    {{- $rules := list }}
    {{- range .rules }}
    {{- $rules = concat $rules (include "pushgateway.alert" (dict "root" $ "rule" .) | fromJsonArray) }}
    {{- end }}
    - name: {{ .name }}
      rules:
        {{- $rules | default list | toYaml | nindent 8 }}
    {{- end }}
{{- end }}
