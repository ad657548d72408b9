# DNS names for the replicas. Port names differ from the client Service's, so that no ServiceMonitor scrapes each replica.
apiVersion: v1
kind: Service
metadata:
  {{- include "pushgateway.metadata" (dict "root" . "suffix" "-headless") | nindent 2 }}
spec:
  clusterIP: None
  # Replicas must discover each other before they can become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "pushgateway.selectorLabels" . | nindent 4 }}
  ports:
    - name: peers
      port: {{ .Values.peerPort }}
      targetPort: peers
      protocol: TCP
    # Hooks and jobs call these ports of each replica. A service mesh routes only the ports that are declared.
    - name: tcp-replica
      port: {{ include "pushgateway.port" . }}
      targetPort: {{ include "pushgateway.portName" . }}
      protocol: TCP
    {{- with (include "pushgateway.security" . | fromJson).internal }}
    - name: tcp-internal
      port: {{ . }}
      targetPort: internal
      protocol: TCP
    {{- end }}
