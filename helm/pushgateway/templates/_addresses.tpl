{{- /*
The prefix of all routes, derived from extraArgs as the server does it.
If the flags are absent or hidden in an @FILE or a $(VARIABLE), it is what precedes /-/healthy in the liveness probe.
*/}}
{{- define "pushgateway.routePrefix" -}}
{{- $url := include "pushgateway.flag" (dict "root" . "name" "web.external-url") }}
{{- $prefix := include "pushgateway.flag" (dict "root" . "name" "web.route-prefix") }}
{{- $prefix = $prefix | default (regexReplaceAll `^([^/]*//)?[^/?#]*|[?#].*` $url "") }}
{{- $path := (.Values.liveness.probe.httpGet).path | default "" }}
{{- if and $prefix (not (contains "$(" $prefix)) }}
{{- printf "/%s" (trimAll "/" $prefix) | trimSuffix "/" }}
{{- else if hasSuffix "/-/healthy" $path }}
{{- trimSuffix "/-/healthy" $path }}
{{- end }}
{{- end }}

{{- /* The path of scrapes through the Service. The default follows the flags, unless a sidecar has its own paths. */}}
{{- define "pushgateway.metricsPath" -}}
{{- $path := .Values.serviceMonitor.telemetryPath | default "/metrics" }}
{{- if and (eq $path "/metrics") (include "pushgateway.servesDirectly" .) }}
{{- $flag := include "pushgateway.flag" (dict "root" . "name" "web.telemetry-path") }}
{{- $path = printf "%s/%s" (include "pushgateway.routePrefix" .) (contains "$(" $flag | ternary "" $flag | default $path | trimPrefix "/") }}
{{- end }}
{{- $path }}
{{- end }}

{{- /* HOST:PORT of the Service. The name of a headless one resolves to the pods, so it has their port. */}}
{{- define "pushgateway.serviceAddress" -}}
{{- $port := .Values.service.port }}
{{- if eq (toString .Values.service.clusterIP) "None" }}
{{- $named := dict (include "pushgateway.portName" .) (include "pushgateway.port" .) }}
{{- range .Values.extraContainers }}{{ range .ports }}{{ $_ := set $named (toString .name) .containerPort }}{{ end }}{{ end }}
{{- $target := include "pushgateway.targetPort" . }}
{{- $port = get $named $target | default $target }}
{{- end }}
{{- printf "%s.%s.svc:%v" (include "pushgateway.fullname" .) (include "pushgateway.namespace" .) $port }}
{{- end }}

{{- /* The URL of the Service, for a tool in its namespace. */}}
{{- define "pushgateway.serviceEndpoint" -}}
{{- $port := include "pushgateway.serviceAddress" . | splitList ":" | last }}
{{- printf "%s://%s:%s%s" (include "pushgateway.scheme" .) (include "pushgateway.fullname" .) $port (include "pushgateway.routePrefix" .) }}
{{- end }}

{{- /* The pods' names, separated by commas; each with `before` and `after`. */}}
{{- define "pushgateway.replicas" -}}
{{- $names := list }}
{{- range until (int .root.Values.replicaCount) }}
{{- $names = printf "%s%s-%d%s" $.before (include "pushgateway.fullname" $.root) . $.after | append $names }}
{{- end }}
{{- join "," $names }}
{{- end }}

{{- /* Each replica's own address. The Service may route to a login proxy, for which tools have no credentials. */}}
{{- define "pushgateway.endpoints" -}}
{{- $port := include "pushgateway.behindProxy" . | empty | ternary (include "pushgateway.port" .) "9091" }}
{{- $after := printf ".%s:%s%s" (include "pushgateway.headless" .) $port (include "pushgateway.routePrefix" .) }}
{{- include "pushgateway.replicas" (dict "root" . "before" (printf "%s://" (include "pushgateway.scheme" .)) "after" $after) }}
{{- end }}
