{{- /*
Every replica serves all pushed metrics. The relabelings give all endpoints the Service's address and equal labels,
so Prometheus merges them into one target per shard, with the labels of the target in scrapeconfig.yaml.
*/}}
{{- include "pushgateway.aliases" . }}
{{- if eq (include "pushgateway.monitorKind" .) "ServiceMonitor" }}
{{- $monitor := merge (deepCopy .Values.serviceMonitor) (include "pushgateway.scrapeAccess" . | fromYaml) }}
{{- $namespace := include "pushgateway.namespace" . }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "pushgateway.monitorMetadata" (dict "root" . "values" $monitor) | nindent 2 }}
spec:
  namespaceSelector:
    matchNames:
      - {{ $namespace }}
  selector:
    matchLabels:
      {{- include "pushgateway.releaseLabels" . | nindent 6 }}
  endpoints:
    {{- $params := include "pushgateway.scrapeParams" . | fromYaml }}
    {{- range $shard := $monitor.shards | default 1 | int | until }}
    {{- if $params.shards }}{{ $_ := set $params "shard" (list (toString $shard)) }}{{ end }}
    - port: {{ $.Values.service.portName }}
      path: {{ include "pushgateway.metricsPath" $ }}
      {{- with $params }}
      params: {{ toJson . }}
      {{- end }}
      honorLabels: {{ $monitor.honorLabels }}
      {{- with $monitor.scheme }}
      scheme: {{ lower . }}
      {{- end }}
      {{- range $key := list "interval" "scrapeTimeout" "basicAuth" "authorization" "bearerTokenFile" "tlsConfig" }}
      {{- with get $monitor $key }}
      {{- dict $key . | toYaml | nindent 6 }}
      {{- end }}
      {{- end }}
      relabelings:
        - action: keep
          sourceLabels: [__meta_kubernetes_service_name]
          regex: {{ include "pushgateway.fullname" $ | quote }}
        - action: replace
          targetLabel: __address__
          replacement: {{ include "pushgateway.serviceAddress" $ }}
        - action: labeldrop
          regex: {{ include "pushgateway.replicaTargetLabels" $ | quote }}
        {{- with include "pushgateway.scrapeRelabelings" $ }}
        {{- trim . | nindent 8 }}
        {{- end }}
      {{- with $monitor.metricRelabelings }}
      metricRelabelings:
        {{- include "pushgateway.tpl" (dict "root" $ "text" (toYaml .)) | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
