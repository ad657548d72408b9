# Every kind of external access, behind an authenticating sidecar.
namespaceOverride: batch
service:
  type: LoadBalancer
  port: 80
  targetPort: login
  portName: web
  appProtocol: http
  clusterIP: 10.96.7.7
  loadBalancerIP: 192.0.2.7
  loadBalancerSourceRanges: [198.51.100.0/24]
  ipDualStack:
    enabled: true
    ipFamilies: [IPv4, IPv6]
    ipFamilyPolicy: PreferDualStack
serviceAnnotations:
  example.com/pool: public
serviceLabels:
  exposed: "yes"
extraContainers:
  - name: login
    image: example.com/login:1
    args: [--upstream=http://localhost:9091]
    ports:
      - containerPort: 4180
        name: login
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
ingress:
  enabled: true
  className: nginx
  annotations:
    example.com/body-size: 64m
  hosts:
    - push.example.com
    - "push.{{ .Release.Namespace }}.example.com"
  path: /metrics
  pathType: Prefix
  extraPaths:
    - path: /login
      pathType: Exact
      backend:
        service: {name: login, port: {number: 80}}
  tls:
    - secretName: push-tls
      hosts: [push.example.com]
route:
  main:
    enabled: true
    apiVersion: gateway.networking.k8s.io/v1
    kind: HTTPRoute
    name: push
    annotations: {example.com/owner: batch}
    labels: {gateway: public}
    parentRefs: [{name: public, sectionName: https}]
    hostnames: ["push.{{ .Release.Namespace }}.example.com"]
    additionalRules:
      - backendRefs: [{name: "{{ .Release.Name }}-login", port: 80}]
        matches: [{path: {type: PathPrefix, value: /login}}]
    filters:
      - type: RequestHeaderModifier
        requestHeaderModifier: {remove: [x-debug]}
    matches:
      - path: {type: PathPrefix, value: /metrics}
    sessionPersistence: {sessionName: push, type: Cookie}
  other:
    enabled: true
    parentRefs: [{name: public, sectionName: http}]
    httpsRedirect: true
istioGateway:
  enabled: true
  gateway: istio-system/public
  hosts: [push.example.com]
  redirect: {authority: gateway.example.com}
networkPolicy:
  customSelectors:
    - namespaceSelector:
        matchLabels: {batch: "yes"}
    - podSelector:
        matchLabels: {app: prometheus}
