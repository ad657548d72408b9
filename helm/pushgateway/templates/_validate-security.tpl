{{- /* Rejects security settings that would be ineffective, or would lock out the release's own pods. */}}
{{- define "pushgateway.refuseSecurity" -}}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- $auth := .Values.auth | default dict }}
{{- if and $auth.existingSecret (or $auth.rules $auth.principals) }}
{{- fail "\n\nauth: existingSecret replaces principals and rules. Delete one or the other.\n" }}
{{- else if and $auth.principals (not $auth.rules) }}
{{- fail "\n\nauth.principals: without auth.rules no client would be authenticated. Add rules.\n" }}
{{- else if and $auth.issuers (not $auth.rules) }}
{{- fail "\n\nauth.issuers: they have no effect without auth.principals and auth.rules. Add both.\n" }}
{{- end }}
{{- if (.Values.workloadIdentity).enabled }}{{ include "pushgateway.refuseIdentity" . }}{{ end }}
{{- range $key := list "webTLS" "peerTLS" }}
{{- $tls := get $.Values $key | default dict }}
{{- if gt (list $tls.existingSecret $tls.issuerRef $tls.sharedSecret | compact | len) 1 }}
{{- fail (printf "\n\n%s: several certificate sources are set. Keep one.\n" $key) }}
{{- end }}
{{- end }}
{{- if and (get $security.secrets "client-tls") .Values.webTLS.existingSecret (not .Values.webTLS.clientSecret) }}
{{- fail "\n\nwebTLS.clientAuth: hooks and tests need a client certificate from your CA. Name its Secret in webTLS.clientSecret.\n" }}
{{- end }}
{{- with $security.internal }}
{{- if has (toString .) (include "pushgateway.usedPorts" $ | splitList ",") }}
{{- fail (printf "\n\ninternalListener.port: port %v is already in use in the pod. Choose a free port.\n" .) }}
{{- end }}
{{- end }}
{{- $running := (lookup "apps/v1" "StatefulSet" (include "pushgateway.namespace" .) (include "pushgateway.fullname" .)).spec | default dict }}
{{- $resizes := and .Values.resizeHook.enabled $running.replicas (ne (int $running.replicas) (int .Values.replicaCount)) }}
{{- $jobs := or .Values.backup.enabled (.Values.cleanup).enabled (.Values.drill).enabled }}
{{- if and $security.lockedOut (not $security.mayPass) (or $resizes $jobs) }}
{{- if (include "pushgateway.listener" . | fromJson).loopback }}
{{- fail "\n\nextraArgs: drills, backups, cleanup and scaling need to reach the replicas, which listen on a loopback address only. Add a second --web.listen-address, on a port that networkPolicy keeps closed to other pods.\n" }}
{{- end }}
{{- fail "\n\ntools.existingSecret: drills, backups, cleanup and scaling need credentials, and the chart cannot add them to your own configuration file. Name a Secret with a password or a token, or set tools.anonymous if the file requires neither.\n" }}
{{- end }}
{{- /* An operator who sets these flags directly is responsible for the order of the steps. */}}
{{- if and (gt (int $running.replicas) 1) (not (regexMatch `--cluster\.(tls|secret)` (toJson .Values.extraArgs))) }}
{{- $steps := dict "" 0 "accept" 1 "prefer" 2 "require" 3 }}
{{- $from := regexFind `--cluster\.tls\.mode=\w+` (toJson $running) | trimPrefix "--cluster.tls.mode=" }}
{{- $to := get (include "pushgateway.peerFlags" . | fromYaml) "cluster.tls.mode" }}
{{- if not (has (sub (get $steps $from) (get $steps $to) | int) (list -1 0 1)) }}
{{- fail (printf "\n\npeerTLS: replicas that restart with %q could not connect to those that run with %q. Upgrade once for each step of peerTLS.mode: off, accept, prefer, require.\n" ($to | default "off") ($from | default "off")) }}
{{- end }}
{{- end }}
{{- end }}
