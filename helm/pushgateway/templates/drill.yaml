{{- $drill := .Values.drill | default dict }}
{{- /* A restore runs one replica, with the values that the cluster will have afterwards. */}}
{{- if and $drill.enabled (not (include "pushgateway.filesVolume" .Values.restore)) }}
{{- if lt (int .Values.replicaCount) 3 }}
{{- fail "\n\ndrill: a failover needs at least 3 replicas. Raise replicaCount, or set drill.enabled to false.\n" }}
{{- end }}
{{- if toJson $drill.args | contains `"--fault` }}
{{- fail "\n\ndrill.args: the chart sets --fault. List the faults in drill.faults instead.\n" }}
{{- end }}

{{- /* Tools have no credentials for a sidecar, such as a login proxy. */}}
{{- $endpoint := include "pushgateway.endpoints" . }}
{{- if include "pushgateway.servesDirectly" . }}{{ $endpoint = include "pushgateway.serviceEndpoint" . }}{{ end }}
{{- $interval := "never" }}
{{- if $drill.schedule }}{{ $interval = printf "%sh" (include "pushgateway.maxAgeHours" $drill) }}{{ end }}
{{- $instance := printf "instance=%s/%s" (include "pushgateway.namespace" .) (include "pushgateway.fullname" .) }}
{{- /* --fault comes last, because the make target replaces it there. */}}
{{- $args := concat
  (list "--job" "quorumgate_drill" "--label" $instance "--ttl" "never" "--expect-every" $interval "--fail-on-push-error" "--endpoint" $endpoint)
  (list "--" "quorumgate" "drill" "--endpoint" $endpoint "--max-failed=25%" "--wait=5m" "--quiet")
  ($drill.args | default list | toStrings)
  (list (printf "--fault=%s" ($drill.faults | default (list "kill" "stop") | join ",")))
}}
{{- /* The name of a CronJob may have 52 characters. */}}
{{- $name := printf "%s-drill" (include "pushgateway.fullname" . | trunc 46 | trimSuffix "-") }}
{{- $pod := include "pushgateway.toolPod" (dict "root" . "tool" "run" "args" $args) | fromYaml }}
{{- $_ := set $pod.metadata.labels "quorumgate/drill" $name }}
apiVersion: batch/v1
kind: CronJob
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "name" $name) | nindent 2 }}
spec:
  schedule: {{ $drill.schedule | default "@yearly" | quote }}
  suspend: {{ empty $drill.schedule }}
  concurrencyPolicy: Forbid
  # A late drill would cause faults at an unexpected time.
  startingDeadlineSeconds: 300
  failedJobsHistoryLimit: 3
  jobTemplate:
    {{- with .Values.commonLabels }}
    metadata:
      labels: {{ toJson . }}
    {{- end }}
    spec:
      backoffLimit: 0
      activeDeadlineSeconds: 3600
      template:
        {{- toYaml $pod | nindent 8 }}
          # Forbid ignores Jobs that were started manually. All nodes share this topology, so a second drill waits.
          affinity:
            podAntiAffinity:
              requiredDuringSchedulingIgnoredDuringExecution:
                - topologyKey: kubernetes.io/os
                  labelSelector:
                    matchLabels:
                      quorumgate/drill: {{ $name }}
{{- end }}
