# One Helm upgrade and its rollout. `pushgateway_override` has the Helm flags of an intermediate upgrade.
- name: Read the current manifest
  ansible.builtin.command: "{{ pushgateway_helm }} get manifest {{ pushgateway_release | quote }}"
  register: pushgateway_current
  when: pushgateway_is_ours | bool
  changed_when: false
  check_mode: false

# Helm creates a revision for every upgrade, even if nothing changes.
- name: Compare the release with the desired state
  ansible.builtin.command:
    cmd: "{{ pushgateway_upgrade }} --dry-run=server --output json"
    stdin: "{{ pushgateway_wanted | to_json }}"
  register: pushgateway_plan
  changed_when: >-
    pushgateway_plan.rc == 0 and (pushgateway_found.status | default('') != 'deployed'
    or pushgateway_planned | trim != pushgateway_current.stdout | trim)
  check_mode: false

# From the next task until the pods have their claims, Kubernetes cannot recreate a pod that is down.
- name: Wait for all replicas before adding volumes
  ansible.builtin.command: "{{ pushgateway_rollout }}"
  register: pushgateway_ready
  when:
    - pushgateway_is_ours | bool and pushgateway_running | int > 1
    - pushgateway_planned is search(pushgateway_claims) and pushgateway_current.stdout is search(pushgateway_empty_dir)
  # An interrupted run may have deleted the StatefulSet.
  failed_when: pushgateway_ready.rc != 0 and '(NotFound)' not in pushgateway_ready.stderr
  changed_when: false

- name: Delete the StatefulSet without its pods, since Kubernetes cannot change its volumes
  ansible.builtin.command: >-
    {{ pushgateway_kubectl }} delete statefulset {{ pushgateway_release | quote }} --cascade=orphan --ignore-not-found
  when:
    - pushgateway_is_ours | bool
    - pushgateway_planned | regex_findall(pushgateway_claims) != pushgateway_current.stdout | regex_findall(pushgateway_claims)
  changed_when: true

- name: Install or upgrade the release
  ansible.builtin.command:
    cmd: "{{ pushgateway_upgrade }}"
    stdin: "{{ pushgateway_wanted | to_json }}"
  when: pushgateway_plan is changed
  changed_when: true

# The StatefulSet keeps these pods. Replace one at a time, so that each replica gets its data from the others.
# Start with the lowest, because the StatefulSet controller stops at the first pod that lacks its claim.
- name: Replace the pods that have no volume yet
  ansible.builtin.shell: |
    set -e
    spec() { {{ pushgateway_kubectl }} get statefulset {{ pushgateway_release | quote }} --output "jsonpath={.spec.$1}"; }
    await() { {{ pushgateway_kubectl }} wait "$1" --for "$2" --timeout {{ pushgateway_timeout | quote }} > /dev/null; }
    replicas=$(spec replicas)
    min_ready=$(spec minReadySeconds)
    pods=$(seq -f pod/{{ pushgateway_release | quote }}-%g 0 $((replicas - 1)))
    for pod in $pods; do
      {{ pushgateway_kubectl }} get "$pod" --output 'jsonpath={.spec.volumes[?(@.emptyDir)].name}' |
        grep -qw storage-volume || continue
      # As in a rolling update, the newest replica gets this time to become a voter.
      sleep "${min_ready:-0}"
      # With another replica down, deleting this one could lose the quorum.
      for other in $pods; do
        [ "$other" != "$pod" ] || continue
        await "$other" create
        await "$other" condition=Ready
      done
      {{ pushgateway_kubectl }} delete "$pod"
      await "$pod" create
      await "$pod" condition=Ready
    done
  when: pushgateway_planned is search(pushgateway_claims)
  register: pushgateway_replaced
  changed_when: pushgateway_replaced.stdout != ''

- name: Wait for all replicas
  ansible.builtin.command: "{{ pushgateway_rollout }}"
  changed_when: false
