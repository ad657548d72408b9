# Overrides values.yaml. It only refers to existing Secrets, so the rendered manifests can be committed.
# See "Security" in docs/setups/kube-prometheus.md.
webTLS: {enabled: true, existingSecret: pushgateway-tls}
peerTLS: {enabled: true, sharedSecret: pushgateway-peers}
webConfiguration:
  existingSecret: {name: pushgateway-web}
tools: {existingSecret: pushgateway-login, user: batch}
serviceMonitor:
  basicAuth:
    username: {name: pushgateway-login, key: username}
    password: {name: pushgateway-login, key: password}
audit: {enabled: true}
backup: {enabled: true, existingClaim: pushgateway-backup}
networkPolicy:
  customSelectors:
    - podSelector: {}
    - namespaceSelector:
        matchLabels: {pushgateway-client: "true"}
