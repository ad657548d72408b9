# See docs/setups/ansible.md.
- name: Add-on pushgateway
  hosts: localhost
  gather_facts: false
  roles: [pushgateway]
