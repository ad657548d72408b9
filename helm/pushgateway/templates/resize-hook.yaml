{{- /*
Surplus replicas must leave the cluster before they stop; otherwise scaling from 3 to 1 would lose the quorum.
New replicas become voters only if the target voter count is raised.
An upgrade can look up whether the count changes. A rollback cannot: it runs the hook as it was originally rendered.
*/}}
{{- if .Values.resizeHook.enabled }}
{{- $set := lookup "apps/v1" "StatefulSet" (include "pushgateway.namespace" .) (include "pushgateway.fullname" .) }}
{{- $shrinks := true }}
{{- $grows := false }}
{{- if $set }}
{{- $shrinks = gt (int $set.spec.replicas) (int .Values.replicaCount) }}
{{- /* A StatefulSet that is scaled to 0 has no replica to notify. */}}
{{- $grows = and (gt (int $set.spec.replicas) 0) (lt (int $set.spec.replicas) (int .Values.replicaCount)) }}
{{- end }}
{{- /* A hook that may lack credentials runs only if the number is known to change. */}}
{{- if or (not (include "pushgateway.security" . | fromJson).lockedOut) (and $set (or $shrinks $grows)) }}
{{- $hooks := or $shrinks $grows | ternary "pre-upgrade,pre-rollback" "pre-rollback" }}
{{- $policy := "before-hook-creation,hook-succeeded" }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-resize" "annotations" (dict "helm.sh/hook" $hooks "helm.sh/hook-delete-policy" $policy)) | nindent 2 }}
spec:
  backoffLimit: 2
  activeDeadlineSeconds: 120
  template:
    {{- $keep := include "pushgateway.replicas" (dict "root" . "before" "" "after" "") }}
    {{- $args := list "member" "keep" $keep "--endpoint" (include "pushgateway.endpoints" .) }}
    {{- /* No replica exists before the first sync, and the hook must not block the repair of a release that is down. */}}
    {{- if not (and $set $shrinks) }}{{ $args = append $args "--allow-absent" }}{{ end }}
    {{- include "pushgateway.toolPod" (dict "root" . "args" $args) | nindent 4 }}
{{- end }}
{{- end }}
