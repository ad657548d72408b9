{{- /* The monitor's credentials and TLS settings, unless serviceMonitor sets its own. */}}
{{- define "pushgateway.scrapeAccess" -}}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- $monitor := .Values.serviceMonitor }}
{{- $secret := printf "%s-scrape" (include "pushgateway.fullname" .) }}
{{- $login := or $monitor.basicAuth $monitor.authorization $monitor.bearerTokenFile | empty | ternary $security.login "" }}
{{- if eq $login "token" }}
authorization:
  credentials: {name: {{ $secret }}, key: token}
{{- else if eq $login "password" }}
basicAuth:
  username: {name: {{ $secret }}, key: username}
  password: {name: {{ $secret }}, key: password}
{{- end }}
{{- with get $security.secrets "web-tls" }}
scheme: https
{{- if not $monitor.tlsConfig }}
tlsConfig:
  serverName: {{ $security.serverName }}
  ca: {secret: {name: {{ . }}, key: ca.crt}}
  {{- with get $security.secrets "client-tls" }}
  cert: {secret: {name: {{ . }}, key: tls.crt}}
  keySecret: {name: {{ . }}, key: tls.key}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
