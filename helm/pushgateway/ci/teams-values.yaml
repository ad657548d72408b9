# One gateway for many teams: workload identity, and a filtered scrape in shards.
extraArgs: ["--push.mixed-types=*"]
workloadIdentity:
  enabled: true
  audience: metrics
  apiServerEgress: [{to: [{ipBlock: {cidr: 192.0.2.0/28}}]}]
auth:
  issuers: [{name: gitlab, issuer: "https://gitlab.example", audience: metrics}]
  principals: [{name: pipelines, jwt: {issuer: gitlab, claims: {/namespace_id: "1234"}}}]
  rules:
    - {principals: [pipelines], jobs: ["ci-*"], labels: {namespace: ""}, verbs: [push]}
    - {principals: [chart-workloads], labels: {namespace: "${/kubernetes.io/namespace}"}, restrict_read: true, verbs: [read]}
networkPolicy: {egress: true}
serviceMonitor:
  enabled: true
  match: ['{namespace="billing"}', '{job=~"shop-.*"}']
  shards: 4
