- name: Fail if the release belongs to another chart
  ansible.builtin.fail:
    msg: >-
      {{ pushgateway_release }} is a release of {{ pushgateway_found.chart }}, which cannot be upgraded to this chart.
      To remove it and its data: {{ pushgateway_helm }} uninstall {{ pushgateway_release }}
  when: pushgateway_found != {} and not pushgateway_is_ours | bool

- name: Read the labels by which Prometheus selects monitors and rules
  ansible.builtin.command: "{{ pushgateway_kubectl }} get prometheuses.monitoring.coreos.com --output json"
  register: pushgateway_stack
  when: addon_prometheus_stack | bool
  changed_when: false
  check_mode: false

- name: Fail if Prometheus would scrape nothing
  ansible.builtin.fail:
    msg: >-
      No Prometheus in {{ pushgateway_namespace }} has a scrapeConfigSelector.
      Install or upgrade the Prometheus stack first, or set addon_prometheus_stack to false.
  when: addon_prometheus_stack | bool and pushgateway_prometheus.spec.scrapeConfigSelector is not defined

- name: Read the pods
  ansible.builtin.command: >-
    {{ pushgateway_kubectl }} get pods --output json
    --selector app.kubernetes.io/component=gateway,app.kubernetes.io/instance={{ pushgateway_release | quote }}
  register: pushgateway_pod_list
  changed_when: false
  check_mode: false

- name: Validate the desired state before scaling
  ansible.builtin.command:
    cmd: "{{ pushgateway_upgrade }} --dry-run=server --output json"
    stdin: "{{ pushgateway_wanted | to_json }}"
  register: pushgateway_preview
  when: pushgateway_scales | bool
  changed_when: false
  check_mode: false

# Kubernetes does not scale a StatefulSet while a pod lacks its claim, so the volumes change first.
# A single replica scales up first instead, because it needs peers to hold its data.
- name: Change volumes and replicas in separate upgrades
  ansible.builtin.import_tasks: upgrade.yml
  vars:
    # In the chart, `persistence` takes precedence over `persistentVolume`.
    pushgateway_override: >-
      --set {{ 'persistence.enabled=false' if pushgateway_running | int == 1 else 'replicaCount=' ~ pushgateway_running }}
    pushgateway_final: "{{ (pushgateway_preview.stdout | from_json).manifest }}"
    pushgateway_adds: "{{ pushgateway_final is search(pushgateway_claims) and pushgateway_ephemeral | bool }}"
    pushgateway_removes: "{{ pushgateway_final is search(pushgateway_empty_dir) and not pushgateway_ephemeral | bool }}"
  when:
    - pushgateway_scales | bool and not ansible_check_mode
    - pushgateway_adds | bool or (pushgateway_removes | bool and pushgateway_replicas | int == 1)
    # A restore replaces the data, and the chart allows it for one replica only.
    - pushgateway_final is not search(pushgateway_restore)

- name: Apply the desired state
  ansible.builtin.import_tasks: upgrade.yml

- name: Warn that the replicas have no volumes
  ansible.builtin.debug:
    msg: >-
      WARNING: not safe for production. If most pods are deleted at once, the gateway stays down until you run
      `{{ pushgateway_kubectl }} exec SURVIVOR -- quorumgate ctl recover --force-new-cluster`.
      Deleting all pods loses every metric. Set pushgateway_persistence_enabled to true.
  when: pushgateway_planned is search(pushgateway_empty_dir)
