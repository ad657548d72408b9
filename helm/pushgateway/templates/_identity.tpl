{{- /*
The entries that workloadIdentity adds to the auth file. Takes `root`, and the names of all `users`.
The issuer's URL differs between clusters, so a replica reads it from its own token.
*/}}
{{- define "pushgateway.identityEntries" -}}
issuers:
  - name: chart-cluster
    audience: {{ .root.Values.workloadIdentity.audience | default "quorumgate" | quote }}
    jwks_url: https://kubernetes.default.svc/openid/v1/jwks
    ca_file: /etc/quorumgate/api-server/ca.crt
    token_file: /etc/quorumgate/api-server/token
{{- /* Without auth.rules, users keep the full access that they have without an auth file. The monitor only reads. */}}
{{- $users := (.root.Values.auth).rules | empty | ternary .users list }}
principals:
  - name: chart-workloads
    jwt: {issuer: chart-cluster, claims: {/sub: "system:serviceaccount:*"}}
  {{- range $users }}
  - {name: {{ print "user-" . | quote }}, users: [{{ quote . }}]}
  {{- end }}
rules:
  - principals: [chart-workloads]
    jobs: ["*"]
    labels: {namespace: "${/kubernetes.io/namespace}"}
    verbs: [push, delete]
  {{- range $users }}
  - {principals: [{{ print "user-" . | quote }}], {{ eq . "chart-scrape" | ternary "verbs: [read]" `jobs: ["*"], verbs: [push, delete, read, admin]` }}}
  {{- end }}
  {{- if (include "pushgateway.security" .root | fromJson).openReads }}
  - {principals: [anonymous], verbs: [read]}
  {{- end }}
{{- end }}

{{- /* Rejects values with which workloadIdentity would have no effect, or would lock out clients that have credentials. */}}
{{- define "pushgateway.refuseIdentity" -}}
{{- $auth := .Values.auth | default dict }}
{{- $authFile := include "pushgateway.flag" (dict "root" . "name" "auth.config.file") }}
{{- $webFile := or ((.Values.webConfiguration).existingSecret).name (include "pushgateway.flag" (dict "root" . "name" "web.config.file")) }}
{{- $hasUsers := eq (include "pushgateway.security" . | fromJson).login "password" }}
{{- if or $auth.existingSecret (and $authFile (not (hasPrefix "/etc/quorumgate/auth/" $authFile))) }}
{{- fail "\n\nworkloadIdentity: the chart cannot add to your own auth file. Move its content to auth.principals and auth.rules. Or disable workloadIdentity, set automountServiceAccountToken, and follow docs/security/workload-identity.md.\n" }}
{{- else if not $auth.rules }}
{{- if $webFile }}
{{- fail "\n\nworkloadIdentity: the users in your own web configuration file would lose their access. Grant access in auth.principals and auth.rules.\n" }}
{{- else if and (.Values.tools).existingSecret (not (and $hasUsers .Values.tools.user)) }}
{{- fail "\n\nworkloadIdentity: the credentials in tools.existingSecret would have no access. Grant access in auth.principals and auth.rules.\n" }}
{{- else if and (not $hasUsers) .Values.serviceMonitor.enabled (or .Values.serviceMonitor.authorization .Values.serviceMonitor.bearerTokenFile) (include "pushgateway.servesDirectly" .) }}
{{- fail "\n\nworkloadIdentity: the gateway would reject the token of serviceMonitor. Remove it, or grant it access in auth.principals and auth.rules.\n" }}
{{- end }}
{{- end }}
{{- end }}
