{{- /* The variable that keeps a terminating replica running while the quorum needs it. It leaves 10 s to finish requests and flush. */}}
{{- define "pushgateway.quorumWait" -}}
{{- $name := "QUORUMGATE_SHUTDOWN_QUORUM_WAIT" }}
{{- /* The grace period includes the preStop hook. */}}
{{- $sleep := (((include "pushgateway.lifecycle" . | fromYaml).preStop).sleep).seconds }}
{{- $seconds := sub (int .Values.terminationGracePeriodSeconds) (add (int $sleep) 10) }}
{{- $given := false }}
{{- range .Values.extraVars }}{{ $given = or $given (eq (toString .name) $name) }}{{ end }}
{{- if and (gt $seconds 0) (not $given) -}}
- name: {{ $name }}
  value: {{ $seconds }}s
{{- end }}
{{- end }}

{{- /* "true" if the upgrade raises or removes the memory limit of the running StatefulSet, and keeps its size. */}}
{{- define "pushgateway.raisesMemory" -}}
{{- $spec := (lookup "apps/v1" "StatefulSet" (include "pushgateway.namespace" .) (include "pushgateway.fullname" .)).spec }}
{{- $new := ((.Values.resources).limits).memory }}
{{- range ((($spec).template).spec).containers }}
{{- $old := ((.resources).limits).memory }}
{{- if and (eq .name "pushgateway") $old (eq (int $spec.replicas) (int $.Values.replicaCount)) }}
{{- if or (not $new) (gt (include "pushgateway.mebibytes" $new | float64) (include "pushgateway.mebibytes" $old | float64)) }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}

{{- /*
The names of the pods that are down, if this upgrade repairs all of them: they were OOMKilled, and get more memory.
Empty without persistent volumes, where a restart loses data. Only such an upgrade needs permission to get pods.
*/}}
{{- define "pushgateway.podsOutOfMemory" -}}
{{- $guarded := and (ne (toString (.Values.rolloutGuard).enabled) "false") .Values.resizeHook.enabled }}
{{- if and $guarded .Values.persistentVolume.enabled (include "pushgateway.raisesMemory" .) }}
{{- $killed := list }}
{{- $ready := 0 }}
{{- range $name := include "pushgateway.replicas" (dict "root" . "before" "" "after" "") | splitList "," }}
{{- $status := (lookup "v1" "Pod" (include "pushgateway.namespace" $) $name).status }}
{{- /* On a lost node, only the pod's condition changes. */}}
{{- $isReady := false }}
{{- range ($status).conditions }}{{ if eq .type "Ready" }}{{ $isReady = eq .status "True" }}{{ end }}{{ end }}
{{- if $isReady }}
{{- $ready = add1 $ready }}
{{- else }}
{{- range ($status).containerStatuses }}
{{- $exit := (.state).terminated | default (.lastState).terminated }}
{{- if and (eq .name "pushgateway") (not .ready) (eq (toString ($exit).reason) "OOMKilled") }}{{ $killed = append $killed $name }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq (add $ready (len $killed)) (int64 .Values.replicaCount) }}{{ join " " $killed }}{{ end }}
{{- end }}
{{- end }}

{{- /*
The metadata of the pods that are Pending with an image that this upgrade replaces, as a JSON list, if no pod is ready.
Kubernetes replaces only the highest of them. Only such an upgrade needs permission to get pods.
*/}}
{{- define "pushgateway.podsWithoutImage" -}}
{{- $set := lookup "apps/v1" "StatefulSet" (include "pushgateway.namespace" .) (include "pushgateway.fullname" .) }}
{{- $pods := list }}
{{- range ((($set.spec).template).spec).containers }}
{{- if and (eq .name "pushgateway") (ne .image (include "pushgateway.image" $)) ($set.status).replicas (not $set.status.readyReplicas) }}
{{- range include "pushgateway.replicas" (dict "root" $ "before" "" "after" "") | splitList "," | initial }}
{{- $pod := lookup "v1" "Pod" (include "pushgateway.namespace" $) . }}
{{- if eq (toString ($pod.status).phase) "Pending" }}{{ $pods = append $pods (pick $pod.metadata "name" "namespace" "uid") }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{- define "pushgateway.pendingAdvice" -}}
{{- $selector := include "pushgateway.selectorLabels" . | replace ": " "=" | replace "\n" "," -}}
If pods stay Pending with their old settings, run `kubectl delete pod --wait=false --namespace {{ include "pushgateway.namespace" . }} --selector {{ $selector }} --field-selector status.phase=Pending` while this upgrade waits, or afterwards.
{{- end }}
