# Values that work with the last release, but are in none of its files. released.py renders them.
own-version: {image: {registry: registry.example.com, tag: v1.2.3}}
own-image-name: {image: {repository: tools/pushgateway, tag: v1.2.3}}
own-image-with-shell: {lifecycle: {postStart: {exec: {command: [sh, -c, "true"]}}}}
community-name: {fullnameOverride: prometheus-pushgateway, serviceMonitor: {enabled: true}}
proxy-by-port-name:
  extraArgs: [--web.listen-address=:8080]
  extraContainers: [&proxy {name: proxy, image: proxy, ports: [{name: proxy, containerPort: 9091}]}]
  service: {targetPort: metrics}
jobs-through-proxy:
  extraArgs: [--web.listen-address=127.0.0.1:9093]
  extraContainers: [*proxy]
  service: {targetPort: proxy}
  cleanup: {enabled: true}
injected-proxy: {extraArgs: [--web.listen-address=:8080]}
single-replica-peer-port: {replicaCount: 1, extraArgs: [--cluster.listen-address=:7000]}
own-https:
  webConfiguration: {existingSecret: {name: web}}
  tools: {existingSecret: tools}
  serviceMonitor: {enabled: true, scheme: https}
own-pod-label:
  serviceMonitor:
    enabled: true
    relabelings: [{targetLabel: pod, replacement: gate}, {action: keep, sourceLabels: [pod], regex: gate}]
