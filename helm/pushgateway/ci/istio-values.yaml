# An Istio route with every supported field.
networkPolicy:
  ports: [9091]
  egress: true
  extraEgress:
    - to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: istio-system}}}]
istioGateway:
  enabled: true
  annotations: {example.com/owner: batch}
  labels: {gateway: public}
  gateway: istio-system/public
  hosts: [push.example.com]
  match: [{uri: {prefix: /push}}]
  rewrite: {uri: /}
  timeout: 30s
  retries: {attempts: 3, perTryTimeout: 10s}
  fault: {delay: {fixedDelay: 1s, percentage: {value: 1}}}
  mirror: {host: copy}
  mirrorPercentage: {value: 10}
  corsPolicy: {allowMethods: [GET, POST]}
  headers: {request: {remove: [x-debug]}}
  port: 9091
  subset: stable
