{{- range $name, $route := .Values.route }}
{{- if $route.enabled }}
---
apiVersion: {{ default "gateway.networking.k8s.io/v1" $route.apiVersion }}
kind: {{ default "HTTPRoute" $route.kind }}
metadata:
  {{- $suffix := eq $name "main" | ternary "" (printf "-%s" $name) }}
  {{- include "pushgateway.metadata" (dict "root" $ "suffix" $suffix "labels" $route.labels "annotations" $route.annotations) | nindent 2 }}
spec:
  {{- with $route.parentRefs }}
  parentRefs:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $route.hostnames }}
  hostnames:
    {{- include "pushgateway.tpl" (dict "root" $ "text" (toYaml .)) | nindent 4 }}
  {{- end }}
  rules:
    {{- with $route.additionalRules }}
    {{- include "pushgateway.tpl" (dict "root" $ "text" (toYaml .)) | nindent 4 }}
    {{- end }}
    {{- $rule := dict }}
    {{- if $route.httpsRedirect }}
    {{- $redirect := dict "scheme" "https" "statusCode" 301 }}
    {{- $rule = dict "filters" (list (dict "type" "RequestRedirect" "requestRedirect" $redirect)) }}
    {{- else }}
    {{- $backend := dict "name" (include "pushgateway.fullname" $) "port" $.Values.service.port }}
    {{- $rule = dict "backendRefs" (list $backend) }}
    {{- range $key := list "name" "filters" "matches" "sessionPersistence" }}
    {{- with get $route $key }}{{ $_ := set $rule $key . }}{{ end }}
    {{- end }}
    {{- end }}
    {{- list $rule | toYaml | nindent 4 }}
{{- end }}
{{- end }}
