{{- if .Values.global.pushgateway.enabled }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Values.name }}
spec:
  selector:
    matchLabels: {app: {{ .Values.name }}}
  template:
    metadata:
      labels: {app: {{ .Values.name }}}
    spec:
      containers:
        # Debian's build has a default for the file.
        - name: pushgateway
          image: prom/pushgateway
          args: [--persistence.file=]
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Values.name }}
spec:
  {{- with .Values.clusterIP }}
  clusterIP: {{ . }}
  {{- end }}
  selector: {app: {{ .Values.name }}}
  ports:
    - {port: {{ .Values.port }}, targetPort: 9091}
{{- end }}
