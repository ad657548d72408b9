{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "pushgateway.metadata" (dict "root" .) | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "pushgateway.selectorLabels" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    # The release's own pods reach every port.
    - from:
        - podSelector:
            matchLabels:
              {{- include "pushgateway.releaseLabels" . | nindent 14 }}
    {{- if or $policy.allowAll $policy.customSelectors }}
    {{- $ports := list 9091 .Values.service.targetPort }}
    {{- range .Values.extraContainers }}{{ range .ports }}{{ $ports = append $ports .containerPort }}{{ end }}{{ end }}
    {{- with (include "pushgateway.security" . | fromJson).internal }}{{ $ports = append $ports . }}{{ end }}
    - ports:
        {{- range $ports | toJson | fromJsonArray | uniq }}
        - port: {{ . }}
          protocol: TCP
        {{- end }}
      {{- with $policy.customSelectors }}
      from:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
{{- end }}
