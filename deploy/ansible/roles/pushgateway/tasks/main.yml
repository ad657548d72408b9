- name: Manage the release from the machine that runs Ansible
  delegate_to: localhost
  run_once: true
  become: false
  environment:
    KUBECONFIG: "{{ pushgateway_kubeconfig }}"
  block:
    - name: Look for the release
      ansible.builtin.command: >-
        {{ pushgateway_helm }} list --deployed --failed --pending --output json
        --filter {{ ('^' ~ pushgateway_release ~ '$') | quote }}
      register: pushgateway_releases
      changed_when: false
      check_mode: false

    - name: Read the installed release
      ansible.builtin.command: "{{ pushgateway_helm }} get manifest {{ pushgateway_release | quote }}"
      register: pushgateway_installed
      when: pushgateway_found != {}
      changed_when: false
      check_mode: false

    - name: Install it
      ansible.builtin.import_tasks: present.yml
      when: addon_pushgateway | bool

    - name: Uninstall the release and keep its volumes
      ansible.builtin.command: >-
        {{ pushgateway_helm }} uninstall {{ pushgateway_release | quote }} --wait --cascade=foreground
        {{ '--dry-run' if ansible_check_mode else '' }}
      when: not addon_pushgateway | bool and pushgateway_is_ours | bool
      changed_when: true
      check_mode: false
