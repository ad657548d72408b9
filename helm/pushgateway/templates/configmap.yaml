# Read at startup. It is outside the pod template, so that a change of replicaCount restarts no replica.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-cluster") | nindent 2 }}
data:
  {{- $after := printf ".%s:%d" (include "pushgateway.headless" .) (int .Values.peerPort) }}
  join: {{ include "pushgateway.replicas" (dict "root" . "before" "" "after" $after) }}
  expect: {{ .Values.replicaCount | quote }}
{{- with include "pushgateway.toolVariables" . | fromYaml }}
---
# Outside the tools' pod templates, because a hook needs the settings that the replicas have before the upgrade.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" $ "suffix" "-tools") | nindent 2 }}
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- range $name, $rules := dict "ttl" (.Values.ttl).rules "limits" (.Values.jobLimits).rules }}
{{- with $rules }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" $ "suffix" (printf "-%s" $name)) | nindent 2 }}
data:
  {{ $name }}.yaml: {{ dict "rules" . | toYaml | printf "%s\n" | quote }}
{{- end }}
{{- end }}
