{{- /* Merges other charts' keys into this chart's values. Helm's rendering order is undefined, so every file that reads them calls this. */}}
{{- define "pushgateway.aliases" -}}
{{- $file := (.Values.pushgateway).persistence | default dict }}
{{- range list (pick $file "enabled") (.Values.persistence | default dict) }}
{{- range $key, $value := . }}{{ $_ := set $.Values.persistentVolume $key $value }}{{ end }}
{{- end }}
{{- $args := .Values.extraArgs | default list }}
{{- if and $file.file (dig "enabled" true $file) (not (join " " $args | contains "--persistence.file")) }}
{{- $_ := set .Values "extraArgs" (append $args (printf "--persistence.file=%s" $file.file)) }}
{{- end }}
{{- end }}
