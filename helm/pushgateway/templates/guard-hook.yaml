{{- /*
The StatefulSet controller restarts the pods from the highest ordinal down. With `podManagementPolicy: Parallel`
it does so even while a lower one is down, which loses the quorum. This hook stops such an upgrade beforehand.
An upgrade that gives OOMKilled pods more memory is their repair, so it skips the hook.
Under Argo CD it also runs before the first sync, and stops a migration from another gateway that lacks a value.
`resizeHook.enabled=false` is the documented way to render no hooks, so it disables this one too.
*/}}
{{- include "pushgateway.aliases" . }}
{{- $enabled := and (ne (toString (.Values.rolloutGuard).enabled) "false") .Values.resizeHook.enabled }}
{{- $migration := include "pushgateway.migrationAdvice" . | trim }}
{{- $checksRollout := and (gt (int .Values.replicaCount) 1) (not (include "pushgateway.security" . | fromJson).lockedOut) }}
{{- if and $enabled (or $migration $checksRollout) }}
{{- $pending := include "pushgateway.podsWithoutImage" . | fromJsonArray }}
{{- /* Its weight puts it before the resize hook, so that a rejected upgrade has removed no member. */}}
{{- $annotations := dict
  "helm.sh/hook" (include "pushgateway.podsOutOfMemory" . | empty | ternary "pre-upgrade,pre-rollback" "pre-rollback")
  "helm.sh/hook-weight" "-1"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" ($pending | empty | ternary "hook-failed" "hook-failed,hook-succeeded")
}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-guard" "annotations" $annotations) | nindent 2 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 240
  template:
    {{- $order := include "pushgateway.replicas" (dict "root" . "before" "" "after" "") | splitList "," | reverse | join "," }}
    {{- $args := list "rollout" "check" $order "--endpoint" (include "pushgateway.endpoints" .) "--timeout" "10s" }}
    {{- $advice := "If this change is the repair, upgrade with --set rolloutGuard.enabled=false, or roll back with --no-hooks." }}
    {{- $env := list (dict "name" "QUORUMGATE_ROLLOUT_HOOK" "value" $advice) }}
    {{- $env = append $env (dict "name" "QUORUMGATE_ROLLOUT_UNCHECKED" "value" (include "pushgateway.pendingAdvice" .)) }}
    {{- if $migration }}
    {{- $name := include "pushgateway.fullname" . }}
    {{- /* What the community's chart calls the Service of this release by default. */}}
    {{- $old := contains "prometheus-pushgateway" .Release.Name | ternary "" "-prometheus-pushgateway" | print .Release.Name | trunc 63 | trimSuffix "-" }}
    {{- $domain := printf "%s.svc" (include "pushgateway.namespace" .) }}
    {{- $installed := dict "configMapKeyRef" (dict "name" (print $name "-cluster") "key" "expect" "optional" true) }}
    {{- $env = concat $env (list
      (dict "name" "QUORUMGATE_MIGRATION_SERVICES" "value" (printf "%s.%s,%s.%s" $name $domain $old $domain))
      (dict "name" "QUORUMGATE_MIGRATION_ADVICE" "value" $migration)
      (dict "name" "QUORUMGATE_MIGRATION_INSTALLED" "valueFrom" $installed)
    ) }}
    {{- if (include "pushgateway.network" . | fromJson).implicit }}
    {{- $env = append $env (dict "name" "QUORUMGATE_MIGRATION_NEEDS_DNS" "value" "true") }}
    {{- end }}
    {{- end }}
    {{- include "pushgateway.toolPod" (dict "root" . "args" $args "env" $env) | nindent 4 }}
{{- range $pending }}
---
apiVersion: v1
kind: Event
metadata:
  {{- include "pushgateway.metadata" (dict "root" $ "name" .name "suffix" ".pending" "annotations" (dict "helm.sh/hook" "pre-upgrade")) | nindent 2 }}
involvedObject: {{ merge (dict "apiVersion" "v1" "kind" "Pod") . | toJson }}
type: Warning
reason: RolloutStuck
source: {component: helm}
firstTimestamp: {{ dateInZone "2006-01-02T15:04:05Z" now "UTC" | quote }}
message: {{ include "pushgateway.pendingAdvice" $ | quote }}
{{- end }}
{{- end }}
