pushgateway_helm: helm --namespace {{ pushgateway_namespace | quote }}
pushgateway_kubectl: kubectl --namespace {{ pushgateway_namespace | quote }}
pushgateway_upgrade: >-
  {{ pushgateway_helm }} upgrade {{ pushgateway_release | quote }} {{ pushgateway_chart | quote }}
  --install --create-namespace --values - --timeout {{ pushgateway_timeout | quote }}
  --set replicaCount={{ pushgateway_replicas | quote }} {{ pushgateway_override | default('') }}
pushgateway_rollout: >-
  {{ pushgateway_kubectl }} rollout status statefulset {{ pushgateway_release | quote }}
  --timeout {{ pushgateway_timeout | quote }}

pushgateway_found: "{{ pushgateway_releases.stdout | from_json | first | default({}) }}"
# Other charts are called pushgateway, too.
pushgateway_is_ours: >-
  {{ pushgateway_found.chart | default('') is match('pushgateway-[0-9]')
  and 'name: QUORUMGATE_POD' in pushgateway_installed.stdout | default('') }}
pushgateway_prometheus: "{{ (pushgateway_stack.stdout | default('{}') | from_json).get('items', []) | first | default({}) }}"

# The state before this run. It comes from the pods, because after an interrupted run they differ from the release.
pushgateway_pods: >-
  {{ (pushgateway_pod_list.stdout | from_json)['items'] | rejectattr('metadata.deletionTimestamp', 'defined') | list }}
pushgateway_ordinals: "{{ pushgateway_pods | map(attribute='metadata.name') | map('regex_replace', '.*-', '') | map('int') | list }}"
# The replica count, which is odd even if the highest pod is missing.
pushgateway_running: "{{ ((pushgateway_ordinals + [0]) | max + 1) // 2 * 2 + 1 }}"
pushgateway_scales: >-
  {{ pushgateway_is_ours | bool and pushgateway_pods != [] and pushgateway_running | int != pushgateway_replicas | int }}
pushgateway_ephemeral: >-
  {{ 'storage-volume' in pushgateway_pods | map(attribute='spec.volumes') | flatten
  | selectattr('emptyDir', 'defined') | map(attribute='name') }}

# Several chart values enable volumes, so the role looks for these patterns in the manifest.
pushgateway_claims: '(?m)^  volumeClaimTemplates:(?:\n    .*)*'
pushgateway_empty_dir: '- name: storage-volume\n +emptyDir:'
pushgateway_restore: '- snapshot\n +- restore\n'
pushgateway_planned: "{{ (pushgateway_plan.stdout | from_json).manifest }}"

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
