# Existing Secrets only: the values hold no secrets, and the chart generates none.
webConfiguration: {existingSecret: {name: own-web}}
webTLS: {enabled: true, existingSecret: own-tls, serverName: gate.example, clientAuth: required, clientSecret: own-client}
peerTLS: {enabled: true, existingSecret: "", sharedSecret: own-cluster}
auth: {existingSecret: own-auth}
tools:
  existingSecret: own-login
  user: operator
  podLabels: {sidecar.istio.io/inject: "false"}
  podAnnotations: {linkerd.io/inject: disabled}
  anonymous: false
audit: {enabled: true, file: /audit/audit.log}
extraVolumes: [{name: audit, emptyDir: {}}]
extraVolumeMounts: [{name: audit, mountPath: /audit}]
