{{- /*
All replicas answer a scrape with the same, so one is asked, through the Service. A ServiceMonitor would store
every series once for each replica.
*/}}
{{- $monitor := merge (deepCopy .Values.serviceMonitor) (include "pushgateway.scrapeAccess" . | fromYaml) }}
{{- if $monitor.enabled }}
{{- $service := include "pushgateway.fullname" . }}
{{- $namespace := include "pushgateway.namespace" . }}
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "namespace" $monitor.namespace "labels" $monitor.additionalLabels) | nindent 2 }}
spec:
  jobName: {{ $service }}
  staticConfigs:
    - targets: ["{{ $service }}.{{ $namespace }}.svc:{{ .Values.service.port }}"]
      labels:
        namespace: {{ $namespace }}
        service: {{ $service }}
  metricsPath: {{ $monitor.telemetryPath }}
  honorLabels: {{ $monitor.honorLabels }}
  {{- with $monitor.interval }}
  scrapeInterval: {{ . }}
  {{- end }}
  {{- with $monitor.scrapeTimeout }}
  scrapeTimeout: {{ . }}
  {{- end }}
  {{- with $monitor.scheme }}
  scheme: {{ upper . }}
  {{- end }}
  {{- with $monitor.basicAuth }}
  basicAuth:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $monitor.authorization }}
  authorization:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with omit ($monitor.tlsConfig | default dict) "caFile" "certFile" "keyFile" }}
  tlsConfig:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $monitor.relabelings }}
  relabelings:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $monitor.metricRelabelings }}
  metricRelabelings:
    {{- tpl (toYaml .) $ | nindent 4 }}
  {{- end }}
{{- end }}
