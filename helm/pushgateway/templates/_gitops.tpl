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
{{- if include "pushgateway.argoCD" .root }}
{{- fail (printf "\n\nArgo CD cannot look up the Secret %s, so each sync would replace it with a new random one. Set %s. See \"GitOps\" in the chart's README.\n" .name .hint) }}
{{- else if include "pushgateway.offline" .root }}
# WARNING: each `helm template` generates another Secret {{ .name }}. To apply the output more than once, set {{ .hint }}.
{{- end }}
{{- end }}
