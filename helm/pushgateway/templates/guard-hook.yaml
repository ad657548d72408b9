{{- /*
The StatefulSet controller restarts the pods from the highest ordinal down. With `podManagementPolicy: Parallel`
it does so even while a lower one is down, which loses the quorum. This hook stops such an upgrade beforehand.
`resizeHook.enabled=false` is the documented way to render no hooks, so it disables this one too.
*/}}
{{- $enabled := and (ne (toString (.Values.rolloutGuard).enabled) "false") .Values.resizeHook.enabled }}
{{- if and $enabled (gt (int .Values.replicaCount) 1) (not (include "pushgateway.security" . | fromJson).lockedOut) }}
{{- /* Its weight puts it before the resize hook, so that a rejected upgrade has removed no member. */}}
{{- $annotations := dict
  "helm.sh/hook" "pre-upgrade,pre-rollback"
  "helm.sh/hook-weight" "-1"
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed"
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
    {{- /* An image without this subcommand prints its help and succeeds. Newer ones ignore --help if the variable is set. */}}
    {{- $args := list "rollout" "check" $order "--endpoint" (include "pushgateway.endpoints" .) "--timeout" "10s" "--help" }}
    {{- $advice := "If this change is the repair, upgrade with --set rolloutGuard.enabled=false, or roll back with --no-hooks." }}
    {{- $env := list (dict "name" "QUORUMGATE_ROLLOUT_HOOK" "value" $advice) }}
    {{- include "pushgateway.toolPod" (dict "root" . "args" $args "env" $env) | nindent 4 }}
{{- end }}
