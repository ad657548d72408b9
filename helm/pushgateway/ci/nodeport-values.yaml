# A NodePort that is open to every address, and a custom Istio route.
service:
  type: NodePort
  nodePort: 32100
istioGateway:
  enabled: true
  gateway: [istio-system/public, istio-system/private]
  hosts: [push.example.com]
  route: [{destination: {host: login}}]
route:
  main:
    enabled: true
    parentRefs: [{name: public, sectionName: http}]
    httpsRedirect: true
networkPolicy:
  allowAll: true
