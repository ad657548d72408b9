# Every key of the community's prometheus-pushgateway chart is understood here; docs/migration.md says which
# lines of such a values file have to go.

global:
  imageRegistry: ""
  imagePullSecrets: []

image:
  # Where you keep the image: REGISTRY/REPOSITORY:TAG, or REGISTRY/REPOSITORY@DIGEST.
  # With these two defaults, a published chart uses its published image.
  registry: ""
  repository: quorumgate
  # The chart's appVersion when empty.
  tag: ""
  digest: ""
  pullPolicy: IfNotPresent
  # Set it for your own build with a shell, or with a name or tag like the Pushgateway's: the chart then skips those checks.
  custom: false
imagePullSecrets: []

# The Service is called as the release, if that has the chart's name in it, and else RELEASE-pushgateway.
nameOverride: ""
fullnameOverride: ""
namespaceOverride: ""

## Replicas

# 1, 3, 5 or 7. Of 3 one may be gone, of 5 two, of 7 three.
replicaCount: 3

# Beside the flags that the chart passes; one that is named here takes the place of the chart's own.
extraArgs: []
extraVars: []

# --cluster.label: replicas with different labels never join or fence each other. A --cluster.label in extraArgs takes
# precedence. A running cluster changes its label in two upgrades, the first with `enabled: false`; see README.md.
clusterLabel:
  enabled: true
  # When empty, NAMESPACE/NAME: the pod's namespace and the name of the StatefulSet.
  value: ""

# On this port the replicas talk to each other; nobody else needs it.
peerPort: 9092

# Tells the cluster of another number of replicas before an upgrade or a rollback: who comes votes, and who goes is
# taken out first.
resizeHook:
  enabled: true

# A hook that rejects an upgrade or rollback whose restarts would lose the quorum. Disable it for an upgrade that
# repairs the replica that is down. It also checks a migration under Argo CD. resizeHook.enabled=false also disables it.
rolloutGuard:
  enabled: true

## Storage

persistentVolume:
  # Without volumes, what is stored lasts as long as a majority of the pods does.
  enabled: true
  accessModes: [ReadWriteOnce]
  annotations: {}
  # For one replica only.
  existingClaim: ""
  mountPath: /data
  # Eight times what is stored, and 1 GiB.
  size: 2Gi
  # "-" asks for no class at all, empty for the default one.
  storageClass: ""
  subPath: ""
  # Settings of the emptyDir that takes the volume's place when that is off.
  emptyDir: {}
persistentVolumeLabels: {}
# What becomes of the claims when the release is deleted, and when it shrinks: Retain or Delete.
persistentVolumeClaimRetentionPolicy:
  whenDeleted: Retain
  whenScaled: Retain

# How long a group stays after its last push.
ttl:
  # Such as 7d; for ever when empty.
  default: ""
  # Such as {job: "ci-*", ttl: 1h}. A change of them restarts nobody.
  rules: []

# The most series and groups of one job; a push that would exceed them gets 507.
jobLimits:
  # For every job; 0 means no limit.
  series: 0
  groups: 0
  # Such as {job: "ci-*", series: 5000, groups: unlimited}. They take precedence, and are reloaded without a restart.
  rules: []

# Aggregation; see docs/aggregation.md. The paths below /sum, /add and /set work without these values.
add:
  # Patterns, such as "lambda-*", of the jobs whose pushes to /metrics/job/... are added.
  jobs: []
  # The job of pushes whose path has none, which are added.
  defaultJob: ""
  # What adding does to a gauge: replace (also when empty) or sum.
  gauges: ""
  # The most series of one metric in a group that is added to; 10000 when null.
  seriesPerFamily: null

# OpenTelemetry metrics at POST /v1/metrics; see docs/otlp.md.
otlp:
  enabled: false
  # What happens to cumulative points, which SDKs send by default: sum adds up the totals of all processes;
  # replace (also when empty) keeps the last one.
  cumulative: ""
  # Resource attributes that become grouping labels besides the job. service.instance.id needs a TTL.
  groupBy: []

# Snapshots of all that is stored.
backup:
  enabled: false
  schedule: "17 3 * * *"
  # Older ones are deleted from the volume.
  keep: 7
  # The claim that they go to. The chart makes none, since `helm --wait` would wait for the first backup.
  existingClaim: ""
  # Any other kind of volume in place of a claim, such as `nfs: {server: ..., path: ...}`.
  volume: {}
  # Uploads each verified backup to this rclone path, such as ":s3:backups/pushgateway". A volume is then optional.
  bucket: ""
  # Older ones are deleted from the bucket, once the volume no longer has them. 0 deletes none.
  bucketKeep: 0
  # The alerts fire after this long without a backup. 0 is 25 for a daily schedule, 169 for a weekly one, and so on.
  maxAgeHours: 0
  # Those of the replicas when empty.
  resources: {}

# The container that writes to backup.bucket and reads from restore.bucket. It uses the replicas' service account.
bucketClient:
  # When empty, rclone/rclone:1.73 from global.imageRegistry or Docker Hub.
  image: ""
  # A Secret whose keys become environment variables, such as RCLONE_S3_SECRET_ACCESS_KEY.
  existingSecret: ""
  env: []
  volumes: []
  volumeMounts: []
  # For another client. They replace files/bucket-upload.sh and bucket-download.sh, and get the same variables:
  # [aws, s3, sync, $(BACKUP_DIR), $(BUCKET), --exclude, "*.part-*"]
  uploadCommand: []
  downloadCommand: []

# Deletes the groups that were not pushed for a while.
cleanup:
  enabled: false
  schedule: "0 2 * * *"
  olderThan: 7d
  # Keeps groups that have their own TTL, such as `never`, or an expected push.
  keepScheduled: true
  match: '{job=~".+"}'

# What a first replica is made of, if its volume is new: a backup, or what a Pushgateway has stored.
restore:
  # The claim that has it.
  existingClaim: ""
  # As that of `backup`.
  volume: {}
  # In place of a volume, as that of `backup`.
  bucket: ""
  # Its path in that volume or bucket. When empty, the newest backup.
  file: ""
  # Passes --replace-cluster: the restored cluster replaces the one that the backup came from, and fences its members.
  # Set it to false for a copy, for a Pushgateway's file, and for an image that does not have the flag.
  replaceCluster: true

## Access

service:
  type: ClusterIP
  port: 9091
  targetPort: 9091
  portName: http
  # More numbers that lead to the same, such as [80].
  extraPorts: []
  appProtocol: ""
  # nodePort: 32100
  clusterIP: ""
  loadBalancerIP: ""
  loadBalancerSourceRanges: []
  ipDualStack:
    enabled: false
    ipFamilies: [IPv6, IPv4]
    ipFamilyPolicy: PreferDualStack
serviceAnnotations:
  # The community's prometheus chart scrapes a Service that has this, once and with its labels kept.
  prometheus.io/probe: pushgateway
serviceLabels: {}
# The name of the replicas' port for clients.
containerPortName: metrics

ingress:
  enabled: false
  className: ""
  annotations: {}
  hosts: []
  path: /
  pathType: ImplementationSpecific
  # Come before the path above, for each host.
  extraPaths: []
  tls: []

# Routes of the Gateway API; others may stand beside `main`.
route:
  main:
    enabled: false
    apiVersion: ""
    kind: ""
    # Of the rule that leads to the Service.
    name: ""
    annotations: {}
    labels: {}
    parentRefs: []
    hostnames: []
    additionalRules: []
    filters: []
    matches:
      - path:
          type: PathPrefix
          value: /
    sessionPersistence: {}
    # Sends everything to https instead of the Service.
    httpsRedirect: false

# A VirtualService for a gateway of Istio. It also takes the fields of its HTTP route, and `port` and `subset`.
istioGateway:
  enabled: false
  annotations: {}
  labels: {}
  # NAMESPACE/NAME, or a list of them.
  gateway: ""
  hosts: []

# The chart's NetworkPolicy closes the peer port to other pods; see "Network policies" in README.md.
# The key is unset here, so that the chart can distinguish your values from these defaults.
# networkPolicy:
#   enabled: true
#   # Whether every address may push and scrape, unless there are selectors. When unset it may, but Helm
#   # stops if that would override the namespace's policies, and Argo CD stops a migration.
#   allowAll: true
#   # `namespaceSelector` and `podSelector` of the clients that may push and scrape.
#   customSelectors: []
#   # The ports that clients may reach. When empty, all but the peer port.
#   ports: []
#   # Limits egress to the replicas, DNS and extraEgress. When unset, only for pods whose egress is already restricted.
#   egress: true
#   extraEgress: []

## Security; README.md says how these work together

webConfiguration:
  # Passwords by user. Those who have one may do everything, unless `auth` has rules.
  basicAuthUsers: {}
  # More of --web.config.file in its own words, such as rate_limit, or basic_auth_users with hashes.
  extra: {}
  # Has the whole file as web-config.yaml, in place of the one that the chart writes of this block and webTLS.
  existingSecret: {name: ""}

# TLS for clients. The chart makes the certificates, unless one of the next two is set.
webTLS:
  enabled: false
  # Of cert-manager, such as {kind: ClusterIssuer, name: company}. It must fill in ca.crt.
  issuerRef: {}
  # Has tls.crt, tls.key and ca.crt, which are mounted in /etc/quorumgate/web-tls.
  existingSecret: ""
  # For the certificate, beside the names of the Service.
  dnsNames: []
  # The name that the chart's pods and monitor expect in it; NAME.NAMESPACE.svc when empty.
  serverName: ""
  # Whether clients show a certificate of the same CA: none, optional or required.
  clientAuth: none
  # With existingSecret and `required`: has tls.crt and tls.key for the chart's pods and monitor.
  clientSecret: ""

# Mutual TLS between the replicas, with a certificate from the same three sources, or a shared secret.
peerTLS:
  enabled: false
  # A release that runs takes one upgrade for each: accept, prefer, require.
  mode: require
  issuerRef: {}
  existingSecret: ""
  # Has what `quorumgate ctl secret` prints, as `secret`.
  sharedSecret: ""
  # The name that only this cluster's certificate has; needed where it has several.
  allowedName: ""

# Who may do what, as in --auth.config.file.
auth:
  principals: []
  rules: []
  # Has the whole file as auth.yaml.
  existingSecret: ""

# How hooks, tests and backups log in, where the chart cannot add them to a file of its own.
tools:
  # Has the `password` of that user, or without one a `token`.
  existingSecret: ""
  user: ""
  # Your own file requires no credentials.
  anonymous: false
  # For the pods of hooks, tests and jobs only. They override podLabels and podAnnotations.
  podLabels: {}
  podAnnotations: {}

audit:
  enabled: false
  # In one of extraVolumeMounts; standard output when empty.
  file: ""
  # Refuses changes whose line cannot be written.
  required: false

# For probes and podMonitor. It is on by itself with webConfiguration, webTLS or auth.
internalListener:
  enabled: false
  port: 9093

## Monitoring

# Scrapes what was pushed: once, through the Service, with the Prometheus operator.
serviceMonitor:
  enabled: false
  # ServiceMonitor or ScrapeConfig. When empty, a ServiceMonitor, unless Helm finds that the release has a ScrapeConfig.
  # Under Argo CD, always set it.
  kind: ""
  # Empty for that of the release.
  namespace: monitoring
  # What your Prometheus selects monitors by. Monitors and rules also get podLabels.
  additionalLabels: {}
  # The default follows the route prefix and --web.telemetry-path in extraArgs.
  telemetryPath: /metrics
  interval: ""
  scrapeTimeout: ""
  honorLabels: true
  scheme: ""
  basicAuth: {}
  authorization: {}
  tlsConfig: {}
  metricRelabelings: []
  relabelings: []

# Scrapes how each replica is: requests, disk, cluster.
podMonitor:
  enabled: false
  namespace: monitoring
  additionalLabels: {}
  interval: ""
  scrapeTimeout: ""
  metricRelabelings: []
  relabelings: []

# The alerts of files/alerts.yml, as a PrometheusRule. They need both monitors, or selectors in their place.
prometheusRule:
  enabled: false
  namespace: monitoring
  # What your Prometheus selects its rules by.
  additionalLabels: {}
  # For each alert, to route it by.
  alertLabels: {}
  # Where your people can read docs/runbooks.md.
  runbookUrl: ""
  # Label matchers, such as job="gate"; empty for the target of serviceMonitor, those of podMonitor, and all groups.
  selectors: {gateway: "", replicas: "", pushed: ""}
  # By the name of an alert: `enabled`, `for` and `severity`, such as QuorumgateReplicaDown: {for: 15m}.
  rules: {}
  # Those of files/batch-job-alerts.yml as well: for jobs that fail or run long under `quorumgate run` (docs/jobs.md).
  batchJobs:
    enabled: false
    # Jobs that must have pushed within the last hour, and within the last day.
    hourly: []
    daily: []

# The dashboards of files/dashboards/, in a ConfigMap that the sidecar of Grafana's chart finds by its label.
dashboards:
  enabled: false
  namespace: monitoring
  label: grafana_dashboard
  labelValue: "1"
  annotations: {}

## Pods

# These three are also for the pods of hooks, tests and backups.
podAnnotations: {}
podLabels: {}
# A replica takes 22 MiB empty, 30 MiB with 10,000 series and 90 MiB with 300,000; see docs/sizing.md.
# Request at least 100m of CPU and 128Mi. A CPU limit delays pushes.
resources: {}
# Of the StatefulSet.
deploymentAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
# Replicas are kept on different nodes: "" or soft where possible, hard always, none not at all.
podAntiAffinity: ""
podAntiAffinityTopologyKey: kubernetes.io/hostname
# When empty, replicas spread over zones where possible.
topologySpreadConstraints: []
# When empty, or when it would let a majority go, one replica at a time may be evicted. Takes minAvailable or
# maxUnavailable; `enabled: false` creates no budget.
podDisruptionBudget: {}
hostAliases: []
# The image has no shell. A preStop command that only sleeps becomes a `sleep` action on Kubernetes 1.30 and later.
lifecycle: {}
extraInitContainers: []
extraContainers: []
extraVolumes: []
extraVolumeMounts: []

# How long a new pod is ready before the next one is replaced, so that one with an empty disk counts again.
minReadySeconds: 10
# A terminating replica that the quorum needs keeps running until 10 s before this ends. Others exit within seconds.
terminationGracePeriodSeconds: 60

startup:
  enabled: true
  # Asks the same as the liveness probe, and gives ten minutes to read what is on the disk.
  probe:
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 300
liveness:
  enabled: true
  # Paths that begin with /-/, and port 9091, follow the route prefix and --web.listen-address in extraArgs.
  probe:
    httpGet:
      path: /-/healthy
      port: 9091
    periodSeconds: 10
    timeoutSeconds: 10
    failureThreshold: 6
readiness:
  enabled: true
  probe:
    httpGet:
      path: /-/ready
      port: 9091
    periodSeconds: 2
    timeoutSeconds: 5
    failureThreshold: 2

# Keeps surviving replicas in the Service while the cluster has no quorum, so that scrapes continue.
# README.md describes the trade-offs.
staleReads:
  enabled: false
  # How long after the last contact with a leader a replica serves scrapes; at most 24h.
  maxStaleness: 1h

serviceAccount:
  create: true
  name: ""
  annotations: {}
serviceAccountLabels: {}
automountServiceAccountToken: false

# Of the pods.
securityContext:
  runAsNonRoot: true
  runAsUser: 65534
  runAsGroup: 65534
  fsGroup: 65534
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
# Of the containers.
containerSecurityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]

# More objects, as maps or as text. Both are templates, and may call the community chart's helpers.
extraManifests: []
