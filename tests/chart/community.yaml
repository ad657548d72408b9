# The keys of the community's prometheus-pushgateway chart, each with a value to try.
#
# needs    other values without which the key has no effect
# shows    text that must appear in the objects; by default, every string and number of the value
# ignored  the key has no effect, and the release notes must list it
# refused  rendering must fail with an error that contains this text

- {key: global.imageRegistry, value: mirror.example.com, shows: mirror.example.com/quorumgate}
- {key: global.imagePullSecrets, value: [{name: mirror}]}
- {key: nameOverride, value: push}
- {key: fullnameOverride, value: prometheus-pushgateway}
- {key: namespaceOverride, value: batch}
- {key: image.registry, value: images.example.com, shows: images.example.com/quorumgate}
- {key: image.repository, value: metrics/gate}
- {key: image.repository, value: prom/pushgateway, refused: 'Delete the lines "registry", "repository" and "tag"'}
- key: image.repository
  value: prometheus/pushgateway
  needs: {image.registry: quay.io}
  refused: 'Delete the lines "registry", "repository" and "tag"'
- {key: image.tag, value: "0.2.1"}
- {key: image.pullPolicy, value: Always}
- {key: imagePullSecrets, value: [{name: images}]}

- {key: service.type, value: LoadBalancer}
- {key: service.port, value: 80}
- {key: service.targetPort, value: 4180, shows: "targetPort: 4180"}
- {key: service.targetPort, value: metrics, shows: "targetPort: metrics"}
- {key: service.portName, value: web}
- {key: service.appProtocol, value: http}
- {key: service.nodePort, value: 32100, needs: {service.type: NodePort}}
- {key: service.clusterIP, value: 10.96.7.7}
- {key: service.loadBalancerIP, value: 192.0.2.7}
- {key: service.loadBalancerSourceRanges, value: [198.51.100.0/24]}
- {key: service.ipDualStack.enabled, value: true, shows: PreferDualStack}
- {key: service.ipDualStack.ipFamilies, value: [IPv4], needs: {service.ipDualStack.enabled: true}, shows: "ipFamilies:\n    - IPv4"}
- {key: service.ipDualStack.ipFamilyPolicy, value: RequireDualStack, needs: {service.ipDualStack.enabled: true}}

- {key: automountServiceAccountToken, value: true, shows: "automountServiceAccountToken: true"}
- {key: deploymentAnnotations, value: {example.com/one: reload}}
- {key: podAnnotations, value: {example.com/two: json}}
- {key: podLabels, value: {team: batch}}
- {key: serviceAnnotations, value: {example.com/three: public}}
- {key: serviceLabels, value: {exposed: widely}}
- {key: serviceAccountLabels, value: {role: push}}
- {key: persistentVolumeLabels, value: {tier: fast}}
- {key: extraVars, value: [{name: TZ, value: UTC}]}
- {key: extraArgs, value: [--persistence.file=/data/metrics, --persistence.interval=1m]}
- {key: extraInitContainers, value: [{name: wait, image: "example.com/wait:1"}]}
- {key: extraContainers, value: [{name: login, image: "example.com/login:1"}]}
- {key: resources, value: {limits: {memory: 77Mi}}}
- {key: lifecycle, value: {preStop: {httpGet: {path: /stop, port: 9099}}}}
- {key: webConfiguration.basicAuthUsers, value: {batch: secret}, shows: web-config.yaml}
- {key: webConfiguration.existingSecret.name, value: own-users}
- {key: liveness.enabled, value: false}
- {key: liveness.probe, value: {httpGet: {path: /gate/-/healthy, port: 9099}}, shows: /gate/-/healthy}
- {key: readiness.enabled, value: false}
- {key: readiness.probe, value: {httpGet: {path: /gate/-/ready, port: 9099}}, shows: /gate/-/ready}
- {key: serviceAccount.create, value: false, shows: "serviceAccountName: default"}
- {key: serviceAccount.name, value: pusher}

- {key: ingress.enabled, value: true, shows: "kind: Ingress"}
- {key: ingress.className, value: nginx, needs: {ingress.enabled: true}}
- {key: ingress.path, value: /push, needs: {ingress.enabled: true}}
- {key: ingress.pathType, value: Prefix, needs: {ingress.enabled: true}}
- {key: ingress.extraPaths, value: [{path: /login, pathType: Exact}], needs: {ingress.enabled: true}}
- {key: ingress.annotations, value: {example.com/four: 64m}, needs: {ingress.enabled: true}}
- {key: ingress.hosts, value: [push.example.com], needs: {ingress.enabled: true}}
- {key: ingress.tls, value: [{secretName: push-tls}], needs: {ingress.enabled: true}}
- {key: route.main.enabled, value: true, shows: "kind: HTTPRoute"}
- {key: route.main.apiVersion, value: gateway.networking.k8s.io/v1beta1, needs: {route.main.enabled: true}}
- {key: route.main.kind, value: GRPCRoute, needs: {route.main.enabled: true}}
- {key: route.main.name, value: push, needs: {route.main.enabled: true}}
- {key: route.main.annotations, value: {example.com/five: batch}, needs: {route.main.enabled: true}}
- {key: route.main.labels, value: {gateway: public}, needs: {route.main.enabled: true}}
- {key: route.main.parentRefs, value: [{name: public}], needs: {route.main.enabled: true}}
- {key: route.main.hostnames, value: [push.example.com], needs: {route.main.enabled: true}}
- {key: route.main.additionalRules, value: [{name: login}], needs: {route.main.enabled: true}}
- {key: route.main.filters, value: [{type: URLRewrite}], needs: {route.main.enabled: true}}
- {key: route.main.matches, value: [{path: {type: Exact, value: /push}}], needs: {route.main.enabled: true}, shows: "value: /push"}
- {key: route.main.sessionPersistence, value: {sessionName: push}, needs: {route.main.enabled: true}}
- {key: route.main.httpsRedirect, value: true, needs: {route.main.enabled: true}, shows: "scheme: https"}
- {key: istioGateway.enabled, value: true, shows: "kind: VirtualService"}
- {key: istioGateway.gateway, value: istio-system/public, needs: {istioGateway.enabled: true}}
- {key: istioGateway.hosts, value: [push.example.com], needs: {istioGateway.enabled: true}}
- {key: istioGateway.annotations, value: {example.com/six: batch}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.labels, value: {gateway: public}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.match, value: [{uri: {prefix: /push}}], needs: {istioGateway.enabled: true}}
- {key: istioGateway.rewrite, value: {uri: /push}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.redirect, value: {authority: other.example.com}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.timeout, value: 77s, needs: {istioGateway.enabled: true}}
- {key: istioGateway.retries, value: {attempts: 77}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.fault, value: {delay: {fixedDelay: 77s}}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.mirror, value: {host: copy}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.mirrorPercentage, value: {value: 77}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.corsPolicy, value: {allowMethods: [PATCH]}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.headers, value: {request: {remove: [x-debug]}}, needs: {istioGateway.enabled: true}}
- {key: istioGateway.route, value: [{destination: {host: login}}], needs: {istioGateway.enabled: true}, shows: "host: login"}
- {key: istioGateway.port, value: 8077, needs: {istioGateway.enabled: true}}
- {key: istioGateway.subset, value: canary, needs: {istioGateway.enabled: true}}
- {key: networkPolicy.allowAll, value: false}
- {key: networkPolicy.customSelectors, value: [{podSelector: {matchLabels: {app: prometheus}}}]}

- {key: tolerations, value: [{key: dedicated, operator: Exists}]}
- {key: nodeSelector, value: {disk: ssd}}
- {key: replicaCount, value: 5}
- {key: hostAliases, value: [{ip: 192.0.2.9, hostnames: [mirror.example.com]}]}
- {key: runAsStatefulSet, value: false, ignored: true}
- {key: strategy, value: {type: Recreate}, ignored: true}
- {key: securityContext, value: {runAsUser: 1077, fsGroup: 1078}}
- {key: containerSecurityContext, value: {runAsUser: 1077}}
- {key: affinity, value: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: []}}, shows: nodeAffinity}
- {key: podAntiAffinity, value: hard, shows: requiredDuringScheduling}
- {key: podAntiAffinityTopologyKey, value: example.com/rack}
- {key: topologySpreadConstraints, value: [{topologyKey: example.com/row, maxSkew: 2, whenUnsatisfiable: DoNotSchedule}]}
- {key: podDisruptionBudget, value: {minAvailable: 2}, shows: "minAvailable: 2"}
- {key: priorityClassName, value: high}

- {key: serviceMonitor.enabled, value: true, shows: "kind: ServiceMonitor"}
- {key: serviceMonitor.namespace, value: observed, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.telemetryPath, value: /gate/metrics, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.interval, value: 77s, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.scrapeTimeout, value: 33s, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.scheme, value: https, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.basicAuth, value: {username: {name: scrape, key: who}}, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.tlsConfig, value: {serverName: push.example.com}, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.additionalLabels, value: {release: prometheus}, needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.honorLabels, value: false, needs: {serviceMonitor.enabled: true}, shows: "honorLabels: false"}
- {key: serviceMonitor.metricRelabelings, value: [{action: drop, regex: debug}], needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.relabelings, value: [{targetLabel: zone, replacement: north}], needs: {serviceMonitor.enabled: true}}
- {key: serviceMonitor.bearerTokenFile, value: /run/token, needs: {serviceMonitor.enabled: true}}
- key: serviceMonitor.bearerTokenFile
  value: /run/token
  needs: {serviceMonitor.enabled: true, serviceMonitor.kind: ScrapeConfig}
  refused: serviceMonitor.authorization.credentials

- {key: persistentVolume.enabled, value: false, shows: "emptyDir:"}
- {key: persistentVolume.accessModes, value: [ReadWriteOncePod]}
- {key: persistentVolume.annotations, value: {example.com/seven: daily}}
- {key: persistentVolume.existingClaim, value: old-data, needs: {replicaCount: 1}}
- {key: persistentVolume.existingClaim, value: old-data, refused: each of the 3 replicas needs its own volume}
- {key: persistentVolume.mountPath, value: /var/lib/gate}
- {key: persistentVolume.size, value: 77Gi}
- {key: persistentVolume.storageClass, value: fast}
- {key: persistentVolume.subPath, value: gate-data}
- {key: persistentVolume.emptyDir, value: {sizeLimit: 77Mi}, needs: {persistentVolume.enabled: false}}
- {key: extraVolumes, value: [{name: notes, configMap: {name: some-notes}}]}
- {key: extraVolumeMounts, value: [{name: notes, mountPath: /notes}]}
- {key: extraManifests, value: [{apiVersion: v1, kind: Secret, metadata: {name: extra}}], shows: "name: extra"}
