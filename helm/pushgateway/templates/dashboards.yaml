{{- $dashboards := .Values.dashboards | default dict }}
{{- if $dashboards.enabled }}
{{- $labels := dict ($dashboards.label | default "grafana_dashboard") ($dashboards.labelValue | default "1" | toString) }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-dashboards" "namespace" $dashboards.namespace "labels" $labels "annotations" $dashboards.annotations) | nindent 2 }}
data:
  {{- (.Files.Glob "files/dashboards/*.json").AsConfig | nindent 2 }}
{{- end }}
