{{- /* A route prefix is set by extraArgs, and must be in the probe's path as well, where it is easier to read. */}}
{{- define "pushgateway.routePrefix" -}}
{{- $path := (.Values.liveness.probe.httpGet).path | default "" }}
{{- if hasSuffix "/-/healthy" $path }}{{ trimSuffix "/-/healthy" $path }}{{ end }}
{{- end }}

{{- /* The pods' names, separated by commas; each with `before` and `after`. */}}
{{- define "pushgateway.replicas" -}}
{{- $names := list }}
{{- range until (int .root.Values.replicaCount) }}
{{- $names = printf "%s%s-%d%s" $.before (include "pushgateway.fullname" $.root) . $.after | append $names }}
{{- end }}
{{- join "," $names }}
{{- end }}

{{- /* Each replica by the name of its pod: the Service may lead to a login, which tools do not pass. */}}
{{- define "pushgateway.endpoints" -}}
{{- $after := printf ".%s:9091%s" (include "pushgateway.headless" .) (include "pushgateway.routePrefix" .) }}
{{- include "pushgateway.replicas" (dict "root" . "before" (printf "%s://" (include "pushgateway.scheme" .)) "after" $after) }}
{{- end }}
