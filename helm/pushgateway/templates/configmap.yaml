# Not in the pod template: a replica reads this when it starts, so that another number restarts none.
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
# Not in the tools' pods: a hook meets the replicas as they are before its upgrade.
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" $ "suffix" "-tools") | nindent 2 }}
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with (.Values.ttl).rules }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" $ "suffix" "-ttl") | nindent 2 }}
data:
  ttl.yaml: {{ dict "rules" . | toYaml | printf "%s\n" | quote }}
{{- end }}
