{{- range .Values.extraManifests }}
---
{{ include "pushgateway.tpl" (dict "root" $ "text" (kindIs "string" . | ternary . (toYaml .))) }}
{{- end }}
