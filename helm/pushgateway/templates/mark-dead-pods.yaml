{{- if (.Values.markDeadPods).enabled }}
{{- $account := include "pushgateway.serviceAccountName" . }}
{{- if eq $account "default" }}
{{- fail "\n\nmarkDeadPods: every pod with the default service account would get its permission. Set serviceAccount.create to true, or name another account in serviceAccount.name.\n" }}
{{- end }}
{{- if not (include "pushgateway.flag" (dict "root" . "name" "web.internal-listen-address") | regexMatch `^((0\.0\.0\.0|\[::\])?:\d+)?$`) }}
{{- fail "\n\nmarkDeadPods: the sidecars need the internal listener on all addresses. Remove --web.internal-listen-address from extraArgs, and set internalListener.port.\n" }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-mark-pods") | nindent 2 }}
rules:
  - apiGroups: [""]
    resources: [pods/status]
    resourceNames: {{ include "pushgateway.replicas" (dict "root" . "before" "" "after" "") | splitList "," | toJson }}
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-mark-pods") | nindent 2 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "pushgateway.fullname" . }}-mark-pods
subjects:
  - kind: ServiceAccount
    name: {{ $account }}
    namespace: {{ include "pushgateway.namespace" . }}
{{- end }}
