{{- /* The alternative to servicemonitor.yaml: the Service as one static target per shard. */}}
{{- $monitor := merge (deepCopy .Values.serviceMonitor) (include "pushgateway.scrapeAccess" . | fromYaml) }}
{{- include "pushgateway.aliases" . }}
{{- if eq (include "pushgateway.monitorKind" .) "ScrapeConfig" }}
{{- $service := include "pushgateway.fullname" . }}
{{- $namespace := include "pushgateway.namespace" . }}
apiVersion: monitoring.coreos.com/v1alpha1
kind: ScrapeConfig
metadata:
  {{- include "pushgateway.monitorMetadata" (dict "root" . "values" $monitor) | nindent 2 }}
spec:
  jobName: {{ $service }}
  staticConfigs:
    {{- $params := include "pushgateway.scrapeParams" . | fromYaml }}
    {{- range $shard := $monitor.shards | default 1 | int | until }}
    - targets: [{{ include "pushgateway.serviceAddress" $ | quote }}]
      labels:
        namespace: {{ $namespace }}
        service: {{ $service }}
        {{- if $params.shards }}
        __param_shard: {{ quote $shard }}
        {{- end }}
    {{- end }}
  {{- with $params }}
  params: {{ toJson . }}
  {{- end }}
  metricsPath: {{ include "pushgateway.metricsPath" . }}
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
  {{- with include "pushgateway.scrapeRelabelings" . }}
  relabelings:
    {{- trim . | nindent 4 }}
  {{- end }}
  {{- with $monitor.metricRelabelings }}
  metricRelabelings:
    {{- include "pushgateway.tpl" (dict "root" $ "text" (toYaml .)) | nindent 4 }}
  {{- end }}
{{- end }}
