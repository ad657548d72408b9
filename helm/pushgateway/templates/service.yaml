{{- $service := .Values.service }}
apiVersion: v1
kind: Service
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "labels" .Values.serviceLabels "annotations" .Values.serviceAnnotations) | nindent 2 }}
spec:
  type: {{ $service.type }}
  {{- with $service.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  {{- if $service.ipDualStack.enabled }}
  ipFamilyPolicy: {{ $service.ipDualStack.ipFamilyPolicy }}
  ipFamilies:
    {{- toYaml $service.ipDualStack.ipFamilies | nindent 4 }}
  {{- end }}
  {{- with $service.loadBalancerIP }}
  loadBalancerIP: {{ . }}
  {{- end }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    {{- include "pushgateway.selectorLabels" . | nindent 4 }}
  ports:
    - name: {{ $service.portName }}
      port: {{ $service.port }}
      targetPort: {{ $service.targetPort }}
      protocol: TCP
      {{- with $service.appProtocol }}
      appProtocol: {{ . }}
      {{- end }}
      {{- if and $service.nodePort (ne $service.type "ClusterIP") }}
      nodePort: {{ $service.nodePort }}
      {{- end }}
    {{- range $service.extraPorts }}
    - name: {{ $service.portName }}-{{ . }}
      port: {{ . }}
      targetPort: {{ $service.targetPort }}
      protocol: TCP
    {{- end }}
