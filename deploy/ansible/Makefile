.PHONY: addon-pushgateway
addon-pushgateway:
	ansible-playbook --inventory localhost, --connection local pushgateway.yml $(ANSIBLE_ARGS)
