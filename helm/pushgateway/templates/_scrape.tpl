{{- /* The monitor's credentials and TLS settings, unless serviceMonitor sets its own. */}}
{{- define "pushgateway.scrapeAccess" -}}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- $monitor := .Values.serviceMonitor }}
{{- $secret := printf "%s-scrape" (include "pushgateway.fullname" .) }}
{{- $login := or $monitor.basicAuth $monitor.authorization $monitor.bearerTokenFile $security.openReads | empty | ternary $security.login "" }}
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

{{- /* The query parameters that all shards have in common, as a map. */}}
{{- define "pushgateway.scrapeParams" -}}
{{- with .Values.serviceMonitor.match }}
{{- /* The alerts need the results of backups and drills. */}}
{{- $match := $.Values.backup.enabled | empty | ternary . (append . `{job="quorumgate_backup"}`) }}
{{- if ($.Values.drill).enabled }}{{ $match = append $match `{job="quorumgate_drill",run=""}` }}{{ end }}
match[]: {{ toJson $match }}
{{- end }}
{{- if gt (int .Values.serviceMonitor.shards) 1 }}
shards: [{{ quote .Values.serviceMonitor.shards }}]
{{- end }}
{{- end }}

{{- /*
serviceMonitor.relabelings, and then a rule that appends /shard-K to `instance`, which defaults to the address.
Any other label would also be added to the pushed series, which would then change with the number of shards.
*/}}
{{- define "pushgateway.scrapeRelabelings" -}}
{{- with .Values.serviceMonitor.relabelings }}
{{- toYaml . }}
{{- end }}
{{- if gt (int .Values.serviceMonitor.shards) 1 }}
- action: replace
  sourceLabels: [__param_shard, instance, __address__]
  regex: "([0-9]+);+([^;]+).*"
  targetLabel: instance
  replacement: ${2}/shard-${1}
{{- end }}
{{- end }}
