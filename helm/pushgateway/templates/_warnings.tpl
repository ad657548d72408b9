{{- /* Warnings about values that are valid but may not work as expected, as a list. */}}
{{- define "pushgateway.warnings" -}}
{{- if eq (int .Values.replicaCount) 1 }}
- With one replica, pushes fail while it restarts, and the data is on a single disk. Set replicaCount to 3.
{{- end }}
{{- if not .Values.persistentVolume.enabled }}
- persistentVolume.enabled is off, so all pushed metrics are lost when all pods are deleted at once. If a majority is deleted, the gateway is down until you run `quorumgate ctl recover --force-new-cluster` in a surviving pod.
{{- end }}
{{- $memory := ((.Values.resources).limits).memory }}
{{- if and $memory (lt (include "pushgateway.mebibytes" $memory | float64) 122.0) }}
- resources.limits.memory is {{ $memory }}. All replicas store the same series, so they reach the limit together. Set at least 128Mi.
{{- end }}
{{- if not (or $memory (include "pushgateway.flag" (dict "root" . "name" "limits.memory"))) }}
- Without a memory limit, one job can fill the nodes of all replicas at once. Set resources.requests.memory and resources.limits.memory, for example to 512Mi.
{{- end }}
{{- if (include "pushgateway.memoryBudget" . | fromJson).unbounded }}
- The data directory is in memory, and can exceed its half of resources.limits.memory. Set persistentVolume.emptyDir.sizeLimit, at least 128Mi below that limit.
{{- end }}
{{- with include "pushgateway.podsOutOfMemory" . }}
- Pods were OOMKilled, and Kubernetes may never replace them. To give them the new limit, run `kubectl delete pod --wait=false --ignore-not-found --namespace {{ include "pushgateway.namespace" $ }} {{ . }}` now. Their volumes keep the data.
{{- end }}
{{- $volume := .Values.persistentVolume }}
{{- $size := $volume.enabled | ternary (and (not $volume.existingClaim) $volume.size) ($volume.emptyDir).sizeLimit }}
{{- if and $size (lt (include "pushgateway.mebibytes" $size | float64) 953.0) }}
- persistentVolume.{{ $volume.enabled | ternary "size" "emptyDir.sizeLimit" }} is {{ $size }}. The Raft log, snapshots and 64 MiB of reserve must fit, or pushes fail. Allow 1Gi, plus 8 times the stored data.
{{- end }}
{{- if and (gt (int .Values.replicaCount) 1) (include "pushgateway.flag" (dict "root" . "name" "persistence.file")) }}
- Several replicas do not read --persistence.file. To import a Pushgateway's file, see docs/migration.md; otherwise remove the flag.
{{- end }}
{{- if include "pushgateway.looksLikePushgateway" . }}
- The image has the Pushgateway's name or version, and the Pushgateway cannot start with this chart's flags. If the image is quorumgate, set image.custom to true.
{{- end }}
{{- range $key, $program := include "pushgateway.missingPrograms" . | fromJson }}
- {{ $key }} runs {{ $program }}, and no replica becomes ready unless your image adds it. If it does, set image.custom to true.
{{- end }}
{{- with include "pushgateway.missingProgram" (dict "root" . "handler" (include "pushgateway.lifecycle" . | fromYaml).preStop) }}
- lifecycle.preStop has no effect, because the image has no {{ . }}. To keep serving for longer, set --cluster.shutdown-delay.
{{- end }}
{{- range $flag, $values := pick (include "pushgateway.flags" . | fromJson) "web.listen-address" "web.route-prefix" "web.telemetry-path" }}
{{- if regexMatch `\$\([^)]*\)[^:]*$` (last $values) }}
- The chart cannot expand the variable in --{{ $flag }}, so probes, hooks and monitors may use a wrong address. Write the value in extraArgs.
{{- end }}
{{- end }}
{{- $labelWanted := ne (toString (.Values.clusterLabel).enabled) "false" }}
{{- $labelGiven := regexMatch "(?m)^--cluster\\.label(=|$)" (join "\n" .Values.extraArgs) }}
{{- if and $labelWanted (not $labelGiven) (not (include "pushgateway.clusterLabel" .)) }}
- The chart sets no --cluster.label, because an @FILE or $(VARIABLE) in extraArgs may hold one. If it does, set clusterLabel.enabled to false; otherwise set clusterLabel.value.
{{- end }}
{{- $evictable := include "pushgateway.evictable" . | int }}
{{- if gt $evictable (include "pushgateway.minority" . | int) }}
- podDisruptionBudget would let {{ $evictable }} of {{ .Values.replicaCount }} replicas be evicted at once, which would lose the quorum. The chart allows {{ include "pushgateway.minority" . }} instead. Delete podDisruptionBudget from your values.
{{- end }}
{{- $kubernetes := include "pushgateway.kubernetes" . | fromJson }}
{{- if and (lt $evictable 1) (gt (int .Values.replicaCount) 1) (eq $kubernetes.deadPods "evict") }}
- podDisruptionBudget allows no eviction, so the pod of a dead node stays in the Service for about 50 s. Delete podDisruptionBudget from your values.
{{- end }}
{{- if hasSuffix "/-/ready" ((.Values.liveness.probe.httpGet).path | default "") }}
- liveness.probe checks /-/ready, so Kubernetes restarts replicas that are waiting for a quorum. Use /-/healthy.
{{- end }}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- if (include "pushgateway.listener" . | fromJson).loopback }}
- With --web.listen-address on a loopback address only, `helm test` checks only readiness, and a change of replicaCount may fail.
{{- else if $security.lockedOut }}
- Without tools.existingSecret, `helm test` checks only readiness, and a change of replicaCount may fail.
{{- end }}
{{- if and $security.lockedOut (not $security.secrets.tools) (or .Values.backup.enabled (.Values.cleanup).enabled) }}
- Backups and the clean-up have no credentials, so they fail if your file or proxy requires any. In that case, set tools.existingSecret.
{{- end }}
{{- if and $security.lockedOut (not $security.secrets.tools) (.Values.drill).enabled }}
- Drills have no credentials. If your file or proxy requires any, set tools.existingSecret.
{{- end }}
{{- $network := include "pushgateway.network" . | fromJson }}
{{- if and (or .Values.backup.bucket (.Values.restore).bucket) $network.egress (not $network.extraEgress) }}
- Egress is restricted. Unless another policy allows connections to the bucket, add it to networkPolicy.extraEgress.
{{- end }}
{{- if and $kubernetes.token (has "gateway" ($network.egress | default list)) (not (.Values.workloadIdentity).apiServerEgress) }}
- To reach the API server, the replicas may connect to the ports 443, 6443 and 8443 of any address. To narrow that, set workloadIdentity.apiServerEgress.
{{- end }}
{{- if and (.Values.workloadIdentity).enabled (.Values.otlp).enabled (not (has "namespace" (.Values.otlp.groupBy | default list))) }}
- Service accounts can push OTLP only with the resource attribute `namespace`. Add it to otlp.groupBy.
{{- end }}
{{- if or .Values.podMonitor.match .Values.podMonitor.shards }}
- podMonitor ignores match and shards, since it scrapes no pushed metrics. Set them in serviceMonitor.
{{- end }}
{{- $step := include "pushgateway.peerStep" . | fromJson }}
{{- if and (eq $step.to "off") (not $step.manual) }}
- The peer port is open, so every pod that reaches it can read and change all data. Set peerTLS.enabled, or let the chart generate a secret, which needs peerSecret.enabled, rbac.create and a service account other than default.
{{- if has $step.from (list "generated" "auto") }}
- If the running replicas already require TLS, the first pod that restarts does not become ready. In that case roll back, and follow "Change the peer credentials" in the chart's README.
{{- end }}
{{- end }}
{{- if and (gt (int .Values.replicaCount) 1) (not $kubernetes.deadPods) (ne (toString (.Values.evictDeadPods).enabled) "false") }}
- The pod of a dead node stays in the Service for about 50 s, because evictDeadPods needs rbac.create and a service account other than default.
{{- end }}
{{- if and (.Values.webTLS).enabled (or .Values.ingress.enabled ((.Values.route).main).enabled (.Values.istioGateway).enabled) }}
- With webTLS, your ingress or gateway must connect to the Service over TLS. Enable that in its settings.
{{- end }}
{{- include "pushgateway.flagWarnings" . }}
{{- include "pushgateway.platformWarnings" . }}
{{- $scrape := "prometheus.io/scrape" }}
{{- if has "true" (list (get (.Values.podAnnotations | default dict) $scrape | toString) (get (.Values.serviceAnnotations | default dict) $scrape | toString)) }}
- The annotation {{ $scrape }} makes Prometheus scrape each replica, which duplicates all pushed metrics. Delete it.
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
{{- if and (eq (include "pushgateway.monitorKind" $) "ScrapeConfig") (get ($.Values.serviceMonitor.tlsConfig | default dict) $key) }}
- serviceMonitor.tlsConfig.{{ $key }} is ignored, since a ScrapeConfig can refer to Secrets, but not to files in the Prometheus pod.
{{- end }}
{{- end }}
{{- if .Values.serviceMonitor.relabelings | toJson | contains "__meta_kubernetes_" }}
- serviceMonitor.relabelings cannot read the __meta_kubernetes_* labels of a single pod, such as its name or node, since the target is the Service. A ScrapeConfig has no such labels at all.
{{- end }}
{{- range $rule := .Values.serviceMonitor.relabelings }}
{{- range .sourceLabels }}
{{- if and (toString $rule.action | lower | hasPrefix "keep") (regexMatch (printf "^(%s)$" (include "pushgateway.replicaTargetLabels" $)) .) }}
- serviceMonitor.relabelings keeps targets by {{ . }}, which the Service's target lacks, so Prometheus may scrape nothing. Delete that rule.
{{- end }}
{{- end }}
{{- end }}
{{- if and .Release.IsInstall (include "pushgateway.nameLabelDiffers" .) }}
- The label app.kubernetes.io/name is {{ .Chart.Name }}. If your policies or monitors select prometheus-pushgateway, reinstall with nameOverride set to that.
{{- end }}
{{- end }}

{{- /* A Kubernetes quantity, such as 64Mi, 0.5G or 1e9, in MiB. The limits above are 128M and 1G. */}}
{{- define "pushgateway.mebibytes" -}}
{{- $unit := regexFind "[kKMGTP]i?$" (toString .) }}
{{- $factors := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 0x400 "Mi" 0x100000 "Gi" 0x40000000 "Ti" 0x10000000000 "Pi" 0x4000000000000 }}
{{- divf (toString . | trimSuffix $unit | float64 | mulf (get $factors $unit)) 0x100000 }}
{{- end }}
