{{- /*
"true" under `helm template`, where `lookup` finds nothing. Only Helm's built-in list of APIs still has apps/v1beta1,
which Kubernetes removed in 1.16.
*/}}
{{- define "pushgateway.offline" -}}
{{ if .Capabilities.APIVersions.Has "apps/v1beta1" }}true{{ end }}
{{- end }}

{{- /* "true" under Argo CD, which runs `helm template` before each sync and adds the cluster's kinds to that list. */}}
{{- define "pushgateway.argoCD" -}}
{{ if .Capabilities.APIVersions.Has "apps/v1/StatefulSet" }}{{ include "pushgateway.offline" . }}{{ end }}
{{- end }}

{{- /* Follows a Secret that only `lookup` keeps stable. `name` is the Secret, and `hint` says what to set instead. */}}
{{- define "pushgateway.randomSecret" -}}
{{- if include "pushgateway.offline" .root }}
# WARNING: each `helm template` generates another Secret {{ .name }}. To apply the output more than once, set {{ .hint }}.
{{- end }}
{{- end }}

{{- /* The values that a migration under Argo CD must still set, one per line. guard-hook.yaml detects the migration. */}}
{{- define "pushgateway.migrationAdvice" -}}
{{- if include "pushgateway.argoCD" . }}
{{- $network := include "pushgateway.network" . | fromJson }}
{{- if $network.implicit }}
The chart's NetworkPolicy would admit every address. {{ include "pushgateway.accessAdvice" . }} If the namespace denies egress, also set networkPolicy.egress to true.
{{- end }}
{{- if $network.bypass }}
{{ include "pushgateway.bypassAdvice" . }}
{{- end }}
{{- if include "pushgateway.nameLabelDiffers" . }}
Set nameOverride to prometheus-pushgateway if your policies or monitors select that app.kubernetes.io/name, or else to {{ .Chart.Name }}.
{{- end }}
{{- end }}
{{- end }}
