# Pushes through the Service, and reads the metric back from the Service and every replica. Skips a Service that
# routes to a sidecar, such as a login proxy.
apiVersion: v1
kind: Pod
metadata:
  {{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
  {{- $annotations := merge $hook (include "pushgateway.toolMetadata" (list . "podAnnotations") | fromYaml) }}
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-test" "labels" (include "pushgateway.toolLabels" . | fromYaml) "annotations" $annotations) | nindent 2 }}
spec:
  {{- $endpoints := include "pushgateway.endpoints" . }}
  {{- if include "pushgateway.servesDirectly" . }}
  {{- $endpoints = printf "%s,%s" (include "pushgateway.serviceEndpoint" .) $endpoints }}
  {{- end }}
  {{- $args := list "check" "--endpoint" $endpoints }}
  {{- $security := include "pushgateway.security" . | fromJson }}
  {{- if $security.lockedOut }}
  {{- $after := printf ".%s:%v" (include "pushgateway.headless" .) $security.internal }}
  {{- $args = list "ready" "--endpoint" (include "pushgateway.replicas" (dict "root" . "before" "http://" "after" $after)) }}
  {{- end }}
  {{- include "pushgateway.toolPodSpec" (dict "root" . "args" $args) | nindent 2 }}
