{{- /* The volume that `backup` or `restore` names, if it names one. */}}
{{- define "pushgateway.filesVolume" -}}
{{- with . }}
{{- if .volume }}
{{- toYaml .volume }}
{{- else if .existingClaim }}
{{- dict "persistentVolumeClaim" (dict "claimName" .existingClaim) | toYaml }}
{{- end }}
{{- end }}
{{- end }}

{{- /* Makes the replica's folder of a file, unless it is a replica's already: it runs before each start. */}}
{{- define "pushgateway.restoreContainer" -}}
{{- $file := printf "/restore/%s" (.Values.restore.file | default "" | trimPrefix "/") }}
{{- $args := list "snapshot" "restore" $file "--if-new" "--storage.path" (include "pushgateway.storagePath" .) }}
{{- if ne (toString .Values.restore.replaceCluster) "false" }}
{{- $args = append $args "--replace-cluster" }}
{{- end }}
{{- $mounts := list (include "pushgateway.storageMount" . | fromYaml) (dict "name" "restore" "mountPath" "/restore" "readOnly" true) }}
{{- include "pushgateway.ctl" (dict "root" . "name" "restore" "args" $args "mounts" $mounts) }}
{{- end }}
