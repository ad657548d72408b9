# All security features, with generated certificates. tests/kube installs this.
webConfiguration:
  basicAuthUsers: {batch: only-for-tests}
  extra:
    http_server_config: {headers: {Strict-Transport-Security: max-age=600}}
webTLS: {enabled: true, dnsNames: [gate.example], clientAuth: required}
peerTLS: {enabled: true, mode: require}
auth:
  principals: [{name: batch, users: [batch]}]
  rules:
    - {principals: [batch], verbs: [push], jobs: [load, brief]}
    - {principals: [batch], verbs: [read]}
audit: {enabled: true, required: true}
ttl:
  default: 7d
  rules: [{job: brief, ttl: 2s}]
jobLimits:
  series: 1000000
  groups: 100000
  rules: [{job: brief, groups: 1000}]
serviceMonitor: {enabled: true, namespace: ""}
podMonitor: {enabled: true, namespace: ""}
