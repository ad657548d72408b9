{{- /* The web and auth configuration files, with entries for the chart's own pods and its monitor. */}}
{{- $security := include "pushgateway.security" . | fromJson }}
{{- $monitor := .Values.serviceMonitor }}
{{- $web := .Values.webConfiguration | default dict }}
{{- $users := deepCopy ($web.basicAuthUsers | default dict) }}
{{- $principals := (.Values.auth).principals | default list }}
{{- $rules := (.Values.auth).rules | default list }}

{{- $own := dict }}
{{- if and $security.login (not (.Values.tools).existingSecret) }}
{{- $pushes := list "quorumgate_check" "quorumgate_drill" }}
{{- $deletes := (.Values.cleanup).enabled | default false | ternary (list "*") $pushes }}
{{- if .Values.backup.enabled }}{{ $pushes = append $pushes "quorumgate_backup" }}{{ end }}
{{- $_ := set $own "tools" (dict "rules" (list
  (dict "verbs" (list "read"))
  (dict "verbs" (list "push") "jobs" $pushes)
  (dict "verbs" (list "delete") "jobs" $deletes)
)) }}
{{- end }}
{{- if and $security.login $monitor.enabled (not (or $monitor.basicAuth $monitor.authorization $security.openReads)) }}
{{- $_ := set $own "scrape" (dict "namespace" $monitor.namespace "rules" (list (dict "verbs" (list "read")))) }}
{{- end }}
{{- /*
Without `lookup`, passwords are derived from those of the users, who have the same rights. derivePassword is scrypt.
Tokens are not, because their rights differ; nor is anything derived from hashes, which may be public.
*/}}
{{- $seed := "" }}
{{- if and $own (eq $security.login "password") $web.basicAuthUsers (include "pushgateway.offline" .) }}
{{- $seed = derivePassword 1 "maximum" (toJson $web.basicAuthUsers) (include "pushgateway.namespace" .) (include "pushgateway.fullname" .) }}
{{- end }}
{{- $hints := dict "tools" "tools.existingSecret" "scrape" (eq $security.login "token" | ternary "serviceMonitor.authorization" "serviceMonitor.basicAuth") }}
{{- range $client, $about := $own }}
{{- $name := printf "%s-%s" (include "pushgateway.fullname" $) $client }}
{{- $user := printf "chart-%s" $client }}
{{- $kept := lookup "v1" "Secret" ($about.namespace | default (include "pushgateway.namespace" $)) $name }}
{{- $new := $seed | empty | ternary (randAlphaNum 40) (print $seed $client | sha256sum | trunc 40) }}
{{- $secret := dig "data" $security.login "" $kept | b64dec | default $new }}
{{- include "pushgateway.secret" (dict "root" $ "name" $name "namespace" $about.namespace "data" (dict "username" $user $security.login $secret)) }}
{{- if not (or $kept $seed) }}
{{- include "pushgateway.randomSecret" (dict "root" $ "name" $name "hint" (get $hints $client)) }}
{{- end }}
{{- if eq $security.login "password" }}
{{- $_ := set $users $user $secret }}
{{- else }}
{{- $principals = append $principals (dict "name" $user "tokens_sha256" (list (sha256sum $secret))) }}
{{- range $about.rules }}{{ $rules = append $rules (set . "principals" (list $user)) }}{{ end }}
{{- end }}
{{- end }}

{{- $entries := dict "principals" $principals "rules" $rules }}
{{- with (.Values.auth).issuers }}{{ $_ := set $entries "issuers" . }}{{ end }}
{{- if (.Values.workloadIdentity).enabled }}
{{- $names := keys $users (($web.extra).basic_auth_users | default dict) | uniq | sortAlpha }}
{{- range $key, $added := include "pushgateway.identityEntries" (dict "root" . "users" $names) | fromYaml }}
{{- $_ := set $entries $key (concat (get $entries $key | default list) $added) }}
{{- end }}
{{- end }}
{{- if $entries.rules }}
{{- $file := toYaml $entries | printf "%s\n" }}
{{- include "pushgateway.secret" (dict "root" . "suffix" "-auth" "data" (dict "auth.yaml" $file)) }}
{{- end }}

{{- if and (get $security.secrets "web-config") (not ($web.existingSecret).name) }}
{{- $file := dict }}
{{- range $user, $password := $users }}
{{- $hash := htpasswd "" $password | trimPrefix ":" }}
{{- if not (hasPrefix "$2" $hash) }}{{ fail (printf "\n\nwebConfiguration.basicAuthUsers.%s: %s\n" $user $hash) }}{{ end }}
{{- $_ := merge $file (dict "basic_auth_users" (dict $user $hash)) }}
{{- end }}
{{- if (.Values.webTLS).enabled }}
{{- $tls := dict "cert_file" "/etc/quorumgate/web-tls/tls.crt" "key_file" "/etc/quorumgate/web-tls/tls.key" }}
{{- with get (dict "optional" "VerifyClientCertIfGiven" "required" "RequireAndVerifyClientCert") (toString .Values.webTLS.clientAuth) }}
{{- $_ := merge $tls (dict "client_auth_type" . "client_ca_file" "/etc/quorumgate/web-tls/ca.crt") }}
{{- end }}
{{- $_ := set $file "tls_server_config" $tls }}
{{- end }}
{{- $text := mergeOverwrite $file ($web.extra | default dict) | toYaml | printf "%s\n" }}
{{- include "pushgateway.secret" (dict "root" . "suffix" "-web-config" "data" (dict "web-config.yaml" $text)) }}
{{- end }}
