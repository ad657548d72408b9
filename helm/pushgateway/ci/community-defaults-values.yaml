# A full copy of the community chart's default values, except for the image.
global:
  imageRegistry: ""
  imagePullSecrets: []
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""
imagePullSecrets: []
service:
  type: ClusterIP
  port: 9091
  targetPort: 9091
  portName: http
  appProtocol: ""
  clusterIP: ""
  ipDualStack:
    enabled: false
    ipFamilies: [IPv6, IPv4]
    ipFamilyPolicy: PreferDualStack
  loadBalancerIP: ""
  loadBalancerSourceRanges: []
automountServiceAccountToken: true
deploymentAnnotations: {}
podAnnotations: {}
podLabels: {}
serviceAnnotations: {}
serviceLabels: {}
serviceAccountLabels: {}
persistentVolumeLabels: {}
extraVars: []
extraArgs: []
extraInitContainers: []
extraContainers: []
resources: {}
webConfiguration: {}
liveness:
  enabled: true
  probe:
    httpGet: {path: /-/healthy, port: 9091, scheme: HTTP}
    initialDelaySeconds: 10
    timeoutSeconds: 10
readiness:
  enabled: true
  probe:
    httpGet: {path: /-/ready, port: 9091, scheme: HTTP}
    initialDelaySeconds: 10
    timeoutSeconds: 10
serviceAccount:
  create: true
  name:
ingress:
  enabled: false
  className: ""
  path: /
  pathType: ImplementationSpecific
  extraPaths: []
route:
  main:
    enabled: false
    apiVersion: ""
    kind: ""
    name: ""
    annotations: {}
    labels: {}
    parentRefs: []
    hostnames: []
    additionalRules: []
    filters: []
    matches:
      - path: {type: PathPrefix, value: /}
    sessionPersistence: {}
    httpsRedirect: false
tolerations: []
nodeSelector: {}
replicaCount: 1
hostAliases: []
runAsStatefulSet: false
securityContext:
  fsGroup: 65534
  runAsUser: 65534
  runAsNonRoot: true
containerSecurityContext: {}
affinity: {}
podAntiAffinity: ""
podAntiAffinityTopologyKey: kubernetes.io/hostname
topologySpreadConstraints: []
serviceMonitor:
  enabled: false
  namespace: monitoring
  telemetryPath: /metrics
  interval: ""
  scheme: ""
  basicAuth: {}
  bearerTokenFile: ""
  tlsConfig: {}
  scrapeTimeout: ""
  additionalLabels: {}
  honorLabels: true
  metricRelabelings: []
  relabelings: []
podDisruptionBudget: {}
priorityClassName:
strategy:
  type: Recreate
persistentVolume:
  enabled: false
  accessModes: [ReadWriteOnce]
  annotations: {}
  existingClaim: ""
  mountPath: /data
  size: 2Gi
  subPath: ""
  emptyDir: {}
extraVolumes: []
extraVolumeMounts: []
networkPolicy: {}
extraManifests: []
lifecycle: {}
