pushgateway_helm: helm --namespace {{ pushgateway_namespace | quote }}
pushgateway_kubectl: kubectl --namespace {{ pushgateway_namespace | quote }}
pushgateway_upgrade: >-
  {{ pushgateway_helm }} upgrade {{ pushgateway_release | quote }} {{ pushgateway_chart | quote }}
  --install --create-namespace --values - --timeout {{ pushgateway_timeout | quote }}
  --set replicaCount={{ pushgateway_replicas | quote }}

pushgateway_found: "{{ pushgateway_releases.stdout | from_json | first | default({}) }}"
# Other charts are called pushgateway, too.
pushgateway_is_ours: >-
  {{ pushgateway_found.chart | default('') is match('pushgateway-[0-9]')
  and 'name: QUORUMGATE_POD' in pushgateway_installed.stdout | default('') }}
pushgateway_prometheus: "{{ (pushgateway_stack.stdout | default('{}') | from_json).get('items', []) | first | default({}) }}"

pushgateway_wanted: "{{ pushgateway_own_values | combine(pushgateway_values, recursive=true) }}"
pushgateway_own_values:
  fullnameOverride: "{{ pushgateway_release }}"
  image:
    registry: "{{ pushgateway_image_registry }}"
  persistentVolume:
    enabled: "{{ pushgateway_persistence_enabled | bool }}"
    size: "{{ pushgateway_persistence_size }}"
  ingress:
    enabled: "{{ pushgateway_ingress_enabled | bool }}"
    hosts: ["{{ pushgateway_ingress_host }}"]
  dashboards: &beside_prometheus
    enabled: "{{ addon_prometheus_stack | bool }}"
    namespace: ""
  serviceMonitor:
    <<: *beside_prometheus
    kind: ScrapeConfig
    additionalLabels: "{{ pushgateway_prometheus.spec.scrapeConfigSelector.matchLabels | default({}) }}"
  podMonitor:
    <<: *beside_prometheus
    additionalLabels: "{{ pushgateway_prometheus.spec.podMonitorSelector.matchLabels | default({}) }}"
  prometheusRule:
    <<: *beside_prometheus
    additionalLabels: "{{ pushgateway_prometheus.spec.ruleSelector.matchLabels | default({}) }}"
    batchJobs:
      enabled: true
      hourly: "{{ pushgateway_hourly_jobs }}"
