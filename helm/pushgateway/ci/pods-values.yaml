# All pod and scheduling settings.
nameOverride: gateway
fullnameOverride: push
image:
  registry: images.example.com
  repository: metrics/quorumgate
  tag: custom
  pullPolicy: Always
  custom: true
global:
  imageRegistry: mirror.example.com
  imagePullSecrets: [mirror]
imagePullSecrets:
  - name: images
replicaCount: 5
automountServiceAccountToken: true
serviceAccount:
  create: true
  name: pusher
  annotations: {example.com/role: push}
serviceAccountLabels: {team: batch}
deploymentAnnotations: {example.com/reload: "true"}
serviceAnnotations: {prometheus.io/probe: pushgateway}
podAnnotations: {example.com/log: json}
podLabels: {team: batch}
extraArgs:
  - --web.enable-admin-api
  - --web.route-prefix=/push
  - --persistence.file=/data/metrics
  - --persistence.interval=5m
  - --storage.path=/data/gate
extraVars:
  - name: TZ
    value: UTC
peerPort: 9192
minReadySeconds: 30
terminationGracePeriodSeconds: 90
startup:
  enabled: true
  probe: {periodSeconds: 5, timeoutSeconds: 3, failureThreshold: 600}
liveness:
  enabled: true
  probe:
    httpGet: {path: /push/-/healthy, port: 9091}
    initialDelaySeconds: 5
    timeoutSeconds: 5
    periodSeconds: 20
    failureThreshold: 3
readiness:
  enabled: true
  probe:
    httpGet: {path: /push/-/ready, port: 9091}
    initialDelaySeconds: 1
    timeoutSeconds: 1
    periodSeconds: 1
    failureThreshold: 3
lifecycle:
  preStop:
    httpGet: {path: /push/-/ready, port: 9091}
resources:
  requests: {cpu: 100m, memory: 128Mi}
  limits: {memory: 1Gi}
priorityClassName: high
nodeSelector: {kubernetes.io/os: linux}
tolerations:
  - key: dedicated
    operator: Exists
affinity:
  nodeAffinity:
    requiredDuringSchedulingIgnoredDuringExecution:
      nodeSelectorTerms:
        - matchExpressions: [{key: disk, operator: In, values: [ssd]}]
podAntiAffinity: hard
podAntiAffinityTopologyKey: example.com/rack
topologySpreadConstraints:
  - topologyKey: example.com/row
    maxSkew: 1
    whenUnsatisfiable: DoNotSchedule
podDisruptionBudget:
  minAvailable: 3
hostAliases:
  - ip: 192.0.2.9
    hostnames: [mirror.example.com]
securityContext:
  runAsNonRoot: true
  runAsUser: 1000
  runAsGroup: 1000
  fsGroup: 1000
  fsGroupChangePolicy: Always
  seccompProfile: {type: Localhost, localhostProfile: push.json}
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
extraInitContainers:
  - name: wait
    image: example.com/wait:1
    securityContext:
      allowPrivilegeEscalation: false
      capabilities: {drop: [ALL]}
extraVolumes:
  - name: notes
    configMap: {name: notes}
extraVolumeMounts:
  - name: notes
    mountPath: /notes
    readOnly: true
extraManifests:
  - apiVersion: v1
    kind: ConfigMap
    metadata: {name: "{{ .Release.Name }}-notes"}
    data: {who: batch}
  - |
    apiVersion: v1
    kind: ConfigMap
    metadata:
      name: {{ .Release.Name }}-more-notes
