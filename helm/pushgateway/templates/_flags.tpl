{{- /*
The flags of extraArgs that take a value, as JSON: a list of values by name, without the dashes.
Reads both --flag=VALUE and --flag VALUE, and expands each $(VARIABLE) that has a literal value in extraVars.
*/}}
{{- define "pushgateway.flags" -}}
{{- $flags := dict }}
{{- $name := "" }}
{{- range .Values.extraArgs }}
{{- $word := toString . }}
{{- range $.Values.extraVars }}
{{- if hasKey . "value" }}{{ $word = replace (printf "$(%s)" .name) (toString .value) $word }}{{ end }}
{{- end }}
{{- $value := $word }}
{{- if hasPrefix "--" $word }}
{{- $parts := trimPrefix "--" $word | splitn "=" 2 }}
{{- $name = $parts._0 }}
{{- $value = $parts._1 }}
{{- end }}
{{- if and $name (or (not (hasPrefix "--" $word)) (contains "=" $word)) }}
{{- $_ := set $flags $name (append (get $flags $name | default list) $value) }}
{{- $name = "" }}
{{- end }}
{{- end }}
{{- toJson $flags }}
{{- end }}

{{- /* The value of the flag `name` in extraArgs, or nothing. */}}
{{- define "pushgateway.flag" -}}
{{- with get (include "pushgateway.flags" .root | fromJson) .name }}{{ last . }}{{ end }}
{{- end }}

{{- /*
Where replicas listen for clients, as JSON:
  port      9091 if that is one of them, or else the first that other pods can reach
  ports     all ports
  loopback  whether only containers of the same pod can reach them
*/}}
{{- define "pushgateway.listener" -}}
{{- $ports := list }}
{{- $open := list }}
{{- range get (include "pushgateway.flags" . | fromJson) "web.listen-address" | default (list ":9091") }}
{{- $port := regexFind `:\d+$` . | trimPrefix ":" | default "9091" | atoi }}
{{- $ports = append $ports $port }}
{{- if not (regexMatch `^(127\.[\d.]+|localhost|\[::1\]):` .) }}{{ $open = append $open $port }}{{ end }}
{{- end }}
{{- dict "port" (has 9091 $open | ternary 9091 (concat $open $ports | first)) "ports" $ports "loopback" (empty $open) | toJson }}
{{- end }}

{{- define "pushgateway.port" -}}
{{ (include "pushgateway.listener" . | fromJson).port }}
{{- end }}

{{- /* Not empty if another container runs beside the replica. */}}
{{- define "pushgateway.hasSidecars" -}}
{{- if or .Values.extraContainers (toJson .Values.extraInitContainers | contains `"restartPolicy":"Always"`) }}true{{ end }}
{{- end }}

{{- /* service.targetPort. Beside a sidecar, the name of the replicas' port stays 9091: following the flag could bypass a proxy. */}}
{{- define "pushgateway.targetPort" -}}
{{- $target := toString .Values.service.targetPort }}
{{- $moved := and (eq $target (include "pushgateway.portName" .)) (ne (include "pushgateway.port" .) "9091") }}
{{- if and $moved (include "pushgateway.hasSidecars" .) }}9091{{ else }}{{ $target }}{{ end }}
{{- end }}

{{- /* Not empty if the replicas listen on a loopback address only, and leave port 9091 to a sidecar. */}}
{{- define "pushgateway.behindProxy" -}}
{{- $listener := include "pushgateway.listener" . | fromJson }}
{{- $sidecars := include "pushgateway.hasSidecars" . }}
{{- if and $listener.loopback $sidecars (not (has "9091" (toStrings $listener.ports))) }}true{{ end }}
{{- end }}

{{- /* Not empty if the Service routes to the replicas themselves, and not to a sidecar. */}}
{{- define "pushgateway.servesDirectly" -}}
{{- $ports := (include "pushgateway.listener" . | fromJson).ports | toStrings }}
{{- if has (include "pushgateway.targetPort" .) (append $ports (include "pushgateway.portName" .)) }}true{{ end }}
{{- end }}

{{- /* Flags in extraArgs that contradict other values. */}}
{{- define "pushgateway.refuseFlags" -}}
{{- $flags := include "pushgateway.flags" . | fromJson }}
{{- $ports := (include "pushgateway.listener" . | fromJson).ports | toStrings }}
{{- $peers := include "pushgateway.flag" (dict "root" . "name" "cluster.listen-address") | regexFind `:\d+$` | trimPrefix ":" }}
{{- if and $peers (gt (int .Values.replicaCount) 1) (ne (atoi $peers) (int .Values.peerPort)) (not (hasKey $flags "cluster.advertise-address")) }}
{{- fail (printf "\n\nextraArgs: replicas would not find each other on the port of --cluster.listen-address. Remove the flag, and set peerPort to %s.\n" $peers) }}
{{- end }}
{{- if has ($peers | default (toString .Values.peerPort)) $ports }}
{{- fail "\n\npeerPort: --web.listen-address has the same port. Set peerPort to a free one.\n" }}
{{- end }}
{{- $web := include "pushgateway.flag" (dict "root" . "name" "web.config.file") }}
{{- if and $web (not (hasPrefix "/etc/config/" $web)) (.Values.webConfiguration).basicAuthUsers }}
{{- fail "\n\nwebConfiguration.basicAuthUsers: --web.config.file in extraArgs replaces the chart's file, so these users would have no effect. Remove one or the other.\n" }}
{{- end }}
{{- $auth := include "pushgateway.flag" (dict "root" . "name" "auth.config.file") }}
{{- if and $auth (not (hasPrefix "/etc/quorumgate/auth/" $auth)) (.Values.auth).rules }}
{{- fail "\n\nauth.rules: --auth.config.file in extraArgs replaces the chart's file, so these rules would have no effect. Remove one or the other.\n" }}
{{- end }}
{{- end }}

{{- /* Items for pushgateway.warnings about flags that work only with a proxy, or without hooks. */}}
{{- define "pushgateway.flagWarnings" -}}
{{- $listener := include "pushgateway.listener" . | fromJson }}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- $sidecars := include "pushgateway.hasSidecars" . }}
{{- $target := include "pushgateway.targetPort" . }}
{{- $mayBeProxy := and $sidecars (eq $target (toString .Values.service.targetPort)) }}
{{- if and (eq $target "9091") (not $mayBeProxy) (not (has $target (toStrings $listener.ports))) }}
- The Service routes to port 9091, which is not in your --web.listen-address. Set service.targetPort to {{ $listener.port }}, unless a proxy listens on 9091.
{{- end }}
{{- $https := list ((.Values.liveness.probe).httpGet).scheme ((.Values.readiness.probe).httpGet).scheme .Values.serviceMonitor.scheme | toJson | lower | contains "https" }}
{{- $ownWeb := or (include "pushgateway.flag" (dict "root" . "name" "web.config.file")) ((.Values.webConfiguration).existingSecret).name }}
{{- if and $ownWeb $https (not $security.lockedOut) (not (.Values.webTLS).enabled) (not $sidecars) }}
- Your web configuration serves HTTPS, but hooks, tests and jobs use HTTP. Set webTLS.enabled, and name a Secret with tls.crt, tls.key and ca.crt in webTLS.existingSecret.
{{- end }}
{{- end }}
