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

# Helm creates a revision for every upgrade, even if nothing changes.
- name: Compare the release with the desired state
  ansible.builtin.command:
    cmd: "{{ pushgateway_upgrade }} --dry-run=server --output json"
    stdin: "{{ pushgateway_wanted | to_json }}"
  register: pushgateway_plan
  changed_when: >-
    pushgateway_plan.rc == 0 and (pushgateway_found.status | default('') != 'deployed'
    or (pushgateway_plan.stdout | from_json).manifest | trim != pushgateway_installed.stdout | trim)
  check_mode: false

- name: Delete the StatefulSet without its pods, since Kubernetes cannot change its volumes
  ansible.builtin.command: >-
    {{ pushgateway_kubectl }} delete statefulset {{ pushgateway_release | quote }} --cascade=orphan --ignore-not-found
  vars:
    claims: (?m)^  volumeClaimTemplates:(?:\n    .*)*
  when:
    - pushgateway_is_ours | bool
    - (pushgateway_plan.stdout | from_json).manifest | regex_findall(claims)
      != pushgateway_installed.stdout | regex_findall(claims)
  changed_when: true

- name: Install or upgrade the release
  ansible.builtin.command:
    cmd: "{{ pushgateway_upgrade }}"
    stdin: "{{ pushgateway_wanted | to_json }}"
  when: pushgateway_plan is changed
  changed_when: true

# The StatefulSet keeps these pods. Replace one at a time, so that each replica gets its data from the others.
- name: Replace the pods that have no volume yet
  ansible.builtin.shell: |
    set -e
    for n in {{ range(pushgateway_replicas | int) | join(' ') }}; do
      pod=pod/{{ pushgateway_release | quote }}-$n
      {{ pushgateway_kubectl }} get "$pod" --output 'jsonpath={.spec.volumes[?(@.emptyDir)].name}' |
        grep -qw storage-volume || continue
      # With another replica down, deleting this one could lose the quorum.
      for m in {{ range(pushgateway_replicas | int) | join(' ') }}; do
        [ "$m" != "$n" ] || continue
        other=pod/{{ pushgateway_release | quote }}-$m
        {{ pushgateway_kubectl }} wait "$other" --for create --timeout {{ pushgateway_timeout | quote }}
        {{ pushgateway_kubectl }} wait "$other" --for condition=Ready --timeout {{ pushgateway_timeout | quote }}
      done
      {{ pushgateway_kubectl }} delete "$pod"
      {{ pushgateway_kubectl }} wait "$pod" --for create --timeout {{ pushgateway_timeout | quote }}
      {{ pushgateway_kubectl }} wait "$pod" --for condition=Ready --timeout {{ pushgateway_timeout | quote }}
    done
  when: pushgateway_wanted.persistentVolume.enabled | bool
  register: pushgateway_replaced
  changed_when: pushgateway_replaced.stdout != ''

- name: Wait for all replicas
  ansible.builtin.command: >-
    {{ pushgateway_kubectl }} rollout status statefulset {{ pushgateway_release | quote }}
    --timeout {{ pushgateway_timeout | quote }}
  changed_when: false

- name: Warn that the replicas have no volumes
  ansible.builtin.debug:
    msg: >-
      WARNING: not safe for production. If most pods are deleted at once, the gateway stays down until you run
      `{{ pushgateway_kubectl }} exec SURVIVOR -- quorumgate ctl recover --force-new-cluster`.
      Deleting all pods loses every metric. Set pushgateway_persistence_enabled to true.
  when: not pushgateway_wanted.persistentVolume.enabled | bool
