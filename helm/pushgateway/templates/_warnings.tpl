{{- /* A list of what works, but perhaps not as expected. */}}
{{- define "pushgateway.warnings" -}}
{{- if eq (int .Values.replicaCount) 1 }}
- With one replica, pushes fail while it restarts, and what is stored is on a single disk. Set replicaCount to 3.
{{- end }}
{{- if not .Values.persistentVolume.enabled }}
- persistentVolume.enabled is off, so all that was pushed is lost when most of the pods are deleted at once.
{{- end }}
{{- $labelWanted := ne (toString (.Values.clusterLabel).enabled) "false" }}
{{- $labelGiven := regexMatch "(?m)^--cluster\\.label(=|$)" (join "\n" .Values.extraArgs) }}
{{- if and $labelWanted (not $labelGiven) (not (include "pushgateway.clusterLabel" .)) }}
- The chart sets no --cluster.label, because an @FILE or $(VARIABLE) in extraArgs may hold one. If it does, set clusterLabel.enabled to false; otherwise set clusterLabel.value.
{{- end }}
{{- $evictable := include "pushgateway.evictable" . | int }}
{{- if gt $evictable (include "pushgateway.minority" . | int) }}
- podDisruptionBudget would let {{ $evictable }} of {{ .Values.replicaCount }} replicas be evicted at once, and the rest could store nothing. So it is one at a time; delete it from your values.
{{- end }}
{{- if hasSuffix "/-/ready" ((.Values.liveness.probe.httpGet).path | default "") }}
- liveness.probe asks /-/ready, which has replicas killed while they wait for each other. Let it ask /-/healthy.
{{- end }}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- if $security.lockedOut }}
- Without tools.existingSecret, `helm test` only asks for readiness, and no hook tells the cluster of another replicaCount.
{{- end }}
{{- if and (or $security.login $security.lockedOut $security.secrets.tools) (not (.Values.peerTLS).enabled) }}
- The port between replicas asks for no credentials, and only a network policy closes it. Set peerTLS.enabled.
{{- end }}
{{- if and (.Values.webTLS).enabled (or .Values.ingress.enabled ((.Values.route).main).enabled (.Values.istioGateway).enabled) }}
- With webTLS, your ingress or gateway must speak TLS to the Service; each has its own setting for that.
{{- end }}
{{- include "pushgateway.platformWarnings" . }}
{{- $scrape := "prometheus.io/scrape" }}
{{- if has "true" (list (get (.Values.podAnnotations | default dict) $scrape | toString) (get (.Values.serviceAnnotations | default dict) $scrape | toString)) }}
- The annotation {{ $scrape }} has each replica scraped, and each has everything that was pushed. Delete it.
{{- end }}
{{- $ignored := dict
  "runAsStatefulSet" "there is always a StatefulSet"
  "strategy" "replicas are replaced one by one"
}}
{{- range $key, $why := $ignored }}
{{- if hasKey $.Values $key }}
- {{ $key }} is ignored, since {{ $why }}. Delete it from your values.
{{- end }}
{{- end }}
{{- range $key := list "caFile" "certFile" "keyFile" }}
{{- if get ($.Values.serviceMonitor.tlsConfig | default dict) $key }}
- serviceMonitor.tlsConfig.{{ $key }} is ignored, since a ScrapeConfig names Secrets and no files of Prometheus.
{{- end }}
{{- end }}
{{- if .Values.serviceMonitor.relabelings | toJson | contains "__meta_kubernetes_" }}
- serviceMonitor.relabelings finds no labels __meta_kubernetes_*, since the target is the Service and no pod.
{{- end }}
{{- end }}
