{{- /* The volume that `backup` or `restore` names, if it names one. A bucket needs only a temporary one. */}}
{{- define "pushgateway.filesVolume" -}}
{{- with . }}
{{- if .volume }}
{{- toYaml .volume }}
{{- else if .existingClaim }}
{{- dict "persistentVolumeClaim" (dict "claimName" .existingClaim) | toYaml }}
{{- else if .bucket }}
{{- dict "emptyDir" dict | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
The volume of `restore`, unless that is replica 0's own claim, as after the community chart's StatefulSet.
A pod that has one claim as two volumes does not start.
*/}}
{{- define "pushgateway.restoreVolume" -}}
{{- $source := include "pushgateway.filesVolume" .Values.restore }}
{{- $own := .Values.persistentVolume.existingClaim | default (printf "storage-volume-%s-0" (include "pushgateway.fullname" .)) }}
{{- if not (and .Values.persistentVolume.enabled (eq $own (dig "persistentVolumeClaim" "claimName" "" (fromYaml $source)))) }}
{{- $source }}
{{- end }}
{{- end }}

{{- /* Restores a file into the data directory, unless that is already initialized. Runs before each start. */}}
{{- define "pushgateway.restoreContainer" -}}
{{- $file := printf "/restore/%s" (.Values.restore.file | default "" | trimPrefix "/") }}
{{- $args := list "snapshot" "restore" $file "--if-new" "--storage.path" (include "pushgateway.storagePath" .) }}
{{- if ne (toString .Values.restore.replaceCluster) "false" }}
{{- $args = append $args "--replace-cluster" }}
{{- end }}
{{- $source := include "pushgateway.restoreVolume" . | empty | ternary "storage-volume" "restore" }}
{{- $mounts := list (include "pushgateway.storageMount" . | fromYaml) (dict "name" $source "mountPath" "/restore" "readOnly" true) }}
{{- include "pushgateway.ctl" (dict "root" . "name" "restore" "args" $args "mounts" $mounts) }}
{{- end }}

{{- /* The label `backup` of the metric, so that the backups of one release do not count for another. */}}
{{- define "pushgateway.backupName" -}}
{{ include "pushgateway.namespace" . }}/{{ include "pushgateway.fullname" . }}
{{- end }}

{{- /* For `backup` or `drill`: its maxAgeHours, or an hour more than the day, week, month or year in which the schedule repeats. */}}
{{- define "pushgateway.maxAgeHours" -}}
{{- $schedule := regexReplaceAll `\s+` (trim .schedule) " " | replace "?" "*" }}
{{- $days := 366 }}
{{- if regexMatch `\* \* \*$|@(hourly|daily|midnight|every)` $schedule }}{{ $days = 1 }}
{{- else if regexMatch `\* \* \S+$|@weekly` $schedule }}{{ $days = 7 }}
{{- else if regexMatch `\* \S+$|@monthly` $schedule }}{{ $days = 31 }}
{{- end }}
{{- .maxAgeHours | default (mul $days 24 | add1) | int }}
{{- end }}

{{- /* files/backup-alerts.yml, for this release and its schedule. */}}
{{- define "pushgateway.backupAlerts" -}}
{{- $hours := include "pushgateway.maxAgeHours" .Values.backup }}
{{- $rules := .Files.Get "files/backup-alerts.yml" | replace "> 25 " (printf "> %s " $hours) | replace "for: 25h" (printf "for: %sh" $hours) }}
{{- replace `backup!=""` (printf "backup=%q" (include "pushgateway.backupName" .)) $rules }}
{{- end }}

{{- /* Whether backups may succeed without a report, because the user grants the rights. */}}
{{- define "pushgateway.backupMayNotReport" -}}
{{- $auth := .Values.auth | default dict }}
{{- $ownRights := or $auth.existingSecret (and $auth.rules (.Values.tools).existingSecret) (include "pushgateway.flag" (dict "root" . "name" "auth.config.file")) }}
{{- if and $ownRights (not .Values.backup.bucket) (not .Values.backup.maxAgeHours) }}true{{ end }}
{{- end }}
