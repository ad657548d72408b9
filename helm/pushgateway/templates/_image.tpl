{{- /* Not empty if the image has the Pushgateway's name, in any registry, or only a tag like its releases, v1.N.N. */}}
{{- define "pushgateway.looksLikePushgateway" -}}
{{- $image := .Values.image }}
{{- $named := and (base $image.repository | contains "pushgateway") (not (base $image.repository | contains "quorumgate")) }}
{{- $tagged := and (eq $image.repository "quorumgate") (regexMatch `^v1\.\d+\.\d+` (toString $image.tag)) (not $image.digest) }}
{{- if and (or $named $tagged) (not $image.custom) }}true{{ end }}
{{- end }}

{{- /* The program of the exec `handler`, a hook or a probe, if neither the image nor a volume has it. */}}
{{- define "pushgateway.missingProgram" -}}
{{- $program := ((.handler).exec).command | default list | first | default "" | toString }}
{{- $found := or .root.Values.image.custom (has (base $program) (list "quorumgate" "pushgateway")) }}
{{- range .root.Values.extraVolumeMounts }}
{{- if hasPrefix (printf "%s/" (clean .mountPath)) (printf "%s/" $program) }}{{ $found = true }}{{ end }}
{{- end }}
{{- if not $found }}{{ $program }}{{ end }}
{{- end }}

{{- /* The hooks. A preStop command that only sleeps becomes the kubelet's own sleep, where Kubernetes has that. */}}
{{- define "pushgateway.lifecycle" -}}
{{- $hooks := .Values.lifecycle | default dict | deepCopy }}
{{- if include "pushgateway.missingProgram" (dict "root" . "handler" $hooks.preStop) }}
{{- $command := join " " $hooks.preStop.exec.command | trim }}
{{- if and (regexMatch `^(\S*sh -c )?(\S*/)?sleep [1-9]\d*s?$` $command) (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $seconds := splitList " " $command | last | trimSuffix "s" | atoi | min .Values.terminationGracePeriodSeconds }}
{{- $_ := set $hooks "preStop" (dict "sleep" (dict "seconds" $seconds)) }}
{{- end }}
{{- end }}
{{- with $hooks }}{{ toYaml . }}{{ end }}
{{- end }}

{{- /* The hooks and probes without which no replica becomes ready, and whose program is missing. JSON, by value. */}}
{{- define "pushgateway.missingPrograms" -}}
{{- $handlers := dict "lifecycle.postStart" (.Values.lifecycle).postStart }}
{{- if .Values.startup.enabled }}{{ $_ := set $handlers "startup.probe" .Values.startup.probe }}{{ end }}
{{- if or .Values.liveness.enabled .Values.startup.enabled }}{{ $_ := set $handlers "liveness.probe" .Values.liveness.probe }}{{ end }}
{{- if .Values.readiness.enabled }}{{ $_ := set $handlers "readiness.probe" .Values.readiness.probe }}{{ end }}
{{- $missing := dict }}
{{- range $key, $handler := $handlers }}
{{- with include "pushgateway.missingProgram" (dict "root" $ "handler" $handler) }}{{ $_ := set $missing $key . }}{{ end }}
{{- end }}
{{- toJson $missing }}
{{- end }}

{{- define "pushgateway.refuseImage" -}}
{{- $image := .Values.image }}
{{- if and (regexMatch "/prom(etheus)?/pushgateway$" (printf "%s/%s" (default "" $image.registry) $image.repository)) (not $image.custom) }}
{{- fail (printf "\n\nimage: this chart runs quorumgate, but %s is the Pushgateway. Delete the lines \"registry\", \"repository\" and \"tag\" below \"image\" from your values, and name your quorumgate image. If this image is quorumgate, set image.custom to true.\n" (include "pushgateway.image" .)) }}
{{- end }}
{{- end }}
