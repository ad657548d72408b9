{{- $monitor := .Values.podMonitor }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "pushgateway.monitorMetadata" (dict "root" . "values" $monitor) | nindent 2 }}
spec:
  namespaceSelector:
    matchNames:
      - {{ include "pushgateway.namespace" . }}
  selector:
    matchLabels:
      {{- include "pushgateway.selectorLabels" . | nindent 6 }}
  podMetricsEndpoints:
    {{- if (include "pushgateway.security" . | fromJson).internal }}
    - port: internal
    {{- else }}
    - port: {{ include "pushgateway.portName" . }}
    {{- end }}
      path: {{ include "pushgateway.routePrefix" . }}/-/metrics
      {{- range $key := list "interval" "scrapeTimeout" "relabelings" "metricRelabelings" }}
      {{- with get $monitor $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
{{- end }}
