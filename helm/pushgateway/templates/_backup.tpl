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

{{- /* Makes the replica's folder of a file, unless it is a replica's already: it runs before each start. */}}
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
