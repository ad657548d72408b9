{{- /*
The variable that keeps a terminating replica running while the quorum needs it. It leaves 10 s to finish requests and flush.
An older image ignores a variable, but would reject a flag.
*/}}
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
