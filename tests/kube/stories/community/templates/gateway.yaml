{{- $name := .Values.fullnameOverride }}
{{- $labels := dict "app.kubernetes.io/name" .Chart.Name "app.kubernetes.io/instance" .Release.Name | toJson }}
apiVersion: v1
kind: Service
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  {{- if .Values.runAsStatefulSet }}
  clusterIP: None
  {{- end }}
  selector: {{ $labels }}
  ports: [{name: http, port: 9091}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: {{ $name }}, labels: {{ $labels }}}
spec:
  serviceName: {{ $name }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      securityContext: {runAsUser: 65534, fsGroup: 65534}
      containers:
        - name: pushgateway
          image: quay.io/prometheus/pushgateway
          args: {{ toJson .Values.extraArgs }}
          readinessProbe: {httpGet: {path: /-/ready, port: 9091}, periodSeconds: 1}
  {{- if (.Values.persistentVolume).enabled }}
          volumeMounts: [{name: storage-volume, mountPath: /data}]
  volumeClaimTemplates:
    - metadata: {name: storage-volume, labels: {{ $labels }}}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 2Gi}}
  {{- end }}
