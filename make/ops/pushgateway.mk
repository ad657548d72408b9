# Routine operations on a release of the chart, using only kubectl. See docs/setups/profiles.md.

KUBECTL ?= kubectl
CONTEXT ?= $(shell $(KUBECTL) config current-context)
NAMESPACE ?= monitoring
# The name of the Service and of the StatefulSet.
PUSHGATEWAY ?= pushgateway
LOCAL_PORT ?= 9091
LOGS_ARGS ?= --follow --tail=100

# Evaluated once, so that commands use the context that was displayed.
pgw_context := $(CONTEXT)
pgw_kubectl = $(KUBECTL) --context='$(pgw_context)' --namespace='$(NAMESPACE)'
pgw_set = statefulset/$(PUSHGATEWAY)
pgw_run = $(pgw_kubectl) exec $(pgw_set) --container=pushgateway -- quorumgate
pgw_wait = $(pgw_kubectl) rollout status $(pgw_set) --timeout=10m
pgw_announce = echo '$@: $(PUSHGATEWAY) in namespace $(NAMESPACE) of context $(pgw_context)' >&2
pgw_get = $(pgw_kubectl) get $(1) --output=jsonpath='{$(2)}'
pgw_peers = $(call pgw_get,configmap/$(PUSHGATEWAY)-cluster,.data.join)
pgw_port = $(call pgw_get,service/$(PUSHGATEWAY),.spec.ports[0].port)
pgw_replica = $(call pgw_get,$(pgw_set),.spec.template.spec.containers[0].$(1))
# Sets `scheme` and `prefix`: with TLS the replicas have a CA for their tools, and their probe has the route prefix.
pgw_web = ca=$$($(call pgw_replica,env[?(@.name=="QUORUMGATE_TLS_CA_FILE")].name)) && scheme=http$${ca:+s} && \
	prefix=$$($(call pgw_replica,livenessProbe.httpGet.path) | sed 's|/-/.*||')
# Quotes a variable as one shell word.
pgw_word = '$(subst ','\'',$(value $(1)))'
pgw_file := $(lastword $(MAKEFILE_LIST))

.PHONY: $(addprefix pushgateway-,help port-forward metrics health logs status leader \
	delete-group delete-matching restart scale backup drill)

pushgateway-help: ## list the targets
	@sed -n 's/^\([a-z-]*\):.*## /\1	/p' $(pgw_file) | expand -t 30

pushgateway-port-forward: ## forward LOCAL_PORT on localhost to the gateway
	@port=$$($(pgw_port)) && $(pgw_kubectl) port-forward service/$(PUSHGATEWAY) $(LOCAL_PORT):$$port

pushgateway-metrics: ## print the pushed metrics
	@$(pgw_run) ctl metrics

pushgateway-health: ## fail unless pushes are accepted and no replica needs attention
	@$(pgw_run) ctl status --check
	@ready=$$($(call pgw_get,$(pgw_set),.status.readyReplicas)) && wanted=$$($(call pgw_get,$(pgw_set),.spec.replicas)) && \
	{ [ "$${ready:-0}" = "$$wanted" ] || { echo "$${ready:-0} of $$wanted pods are ready" >&2; exit 1; }; }

pushgateway-logs: ## follow the logs of all replicas
	@$(pgw_kubectl) logs $(pgw_set) --all-pods --container=pushgateway --max-log-requests=7 $(LOGS_ARGS)

pushgateway-status: ## show the StatefulSet and the members
	@$(pgw_kubectl) get $(pgw_set) --output=wide && echo && $(pgw_run) ctl status

pushgateway-leader: ## print the name of the leader's pod
	@status=$$($(pgw_run) ctl status) || { echo "$$status" >&2; exit 1; }; \
	echo "$$status" | sed -n 's/^leader  *//p'

pushgateway-delete-group: ## delete the one group of JOB, or of JOB and INSTANCE
	$(if $(value JOB),,$(error name the job: JOB=batch_job))
	@$(pgw_announce)
	@encoded() { printf %s "$$1" | base64 | tr -d '\n' | tr /+ _-; } && \
	group=job@base64/$$(encoded $(call pgw_word,JOB)) && \
	$(if $(value INSTANCE),group=$$group/instance@base64/$$(encoded $(call pgw_word,INSTANCE)) &&) \
	$(pgw_web) && service=$$scheme:$(PUSHGATEWAY):$$($(pgw_port)) && \
	$(pgw_kubectl) delete --raw "/api/v1/namespaces/$(NAMESPACE)/services/$$service/proxy$$prefix/metrics/$$group"

pushgateway-delete-matching: ## delete all groups that match the selector MATCH
	$(if $(value MATCH),,$(error name a selector: MATCH='{job="batch_job"}'))
	@$(pgw_announce)
	@$(pgw_run) ctl group delete $(call pgw_word,MATCH)

pushgateway-restart: ## restart the replicas, one at a time
	@$(pgw_announce)
	@$(pgw_kubectl) rollout restart $(pgw_set) && $(pgw_wait)

# After the checks, update the cluster's membership before scaling:
# stopped members still count as voters, so the cluster could lose its quorum.
pushgateway-scale: ## scale to REPLICAS replicas
	$(if $(filter <1> <3> <5> <7>,<$(REPLICAS)>),,$(error set REPLICAS to 1, 3, 5 or 7))
	@$(pgw_announce)
	@$(pgw_kubectl) scale $(pgw_set) --replicas=$(REPLICAS) --dry-run=server > /dev/null && \
	$(pgw_kubectl) patch configmap/$(PUSHGATEWAY)-cluster --patch="data: {expect: '$(REPLICAS)'}" --dry-run=server > /dev/null
	@listed() { seq 0 $$(($(REPLICAS) - 1)) | sed "s/.*/$(PUSHGATEWAY)-&$$1/" | paste -sd, -; } && \
	peers=$$($(pgw_peers)) && first=$${peers%%,*} && join=$$(listed ".$${first#*.}") && \
	$(pgw_kubectl) exec $(PUSHGATEWAY)-0 --container=pushgateway -- quorumgate ctl member keep "$$(listed)" && \
	$(pgw_kubectl) patch configmap/$(PUSHGATEWAY)-cluster --patch="data: {join: '$$join', expect: '$(REPLICAS)'}"
	@$(pgw_kubectl) scale $(pgw_set) --replicas=$(REPLICAS) && $(pgw_wait)

pushgateway-backup: ## save a snapshot to FILE; if that is a directory or unset, the name has a timestamp
	@$(pgw_announce)
	@file=$(call pgw_word,FILE) && dated=$(PUSHGATEWAY)-$$(date -u +%Y%m%dT%H%M%SZ).snapshot && \
	if [ -d "$$file" ]; then file=$${file%/}/$$dated; else file=$${file:-$$dated}; fi && \
	trap 'rm -f -- "$$file.partial"' EXIT && \
	umask 077 && $(pgw_run) ctl snapshot save - > "$$file.partial" && mv -- "$$file.partial" "$$file" && echo "$$file"

# Sets `cronjob` if the release has drill.enabled. Other releases need no permission to read CronJobs.
pgw_find_drill = cronjob= && flags=$$($(call pgw_replica,args)) && case $$flags in *--cluster.enable-faults*) \
	name=$$(printf %.46s $(PUSHGATEWAY)) && cronjob=$$($(call pgw_get,cronjob/$${name%-}-drill,.metadata.name) --ignore-not-found);; esac
# Sets `patch`, which adds DRILL_ARGS to the Job. Their --fault replaces the chart's, which is the last argument.
pgw_drill_patch = args=/spec/template/spec/containers/0/args && remove= && add= && for word in $(DRILL_ARGS); do \
	case $$word in --fault*) remove="{op: remove, path: $$args/-1},";; esac; \
	add="$$add{op: add, path: $$args/-, value: '$$(printf %s "$$word" | sed "s/'/''/g")'},"; done && \
	patch="[$$remove $$add {op: move, from: /metadata/name, path: /metadata/generateName}]"
pgw_drill_job = $(pgw_drill_patch) && \
	job=$$($(pgw_kubectl) create job "$$cronjob-" --from="cronjob/$$cronjob" --dry-run=client --output=json | \
		$(pgw_kubectl) patch --local --filename=- --type=json --patch="$$patch" --output=json | \
		$(pgw_kubectl) create --filename=- --output=name) || exit; \
	trap "$(pgw_kubectl) delete $$job >&2; exit 130" INT TERM; \
	echo "waiting for $$job; Ctrl-C stops it" >&2; \
	state=; until echo "$$state" | grep -qwE 'Complete|Failed'; do \
		sleep 2; state=$$($(call pgw_get,$$job,.status.conditions[*].type)) || exit; done; \
	$(pgw_kubectl) logs "$$job" --container=ctl && echo "$$state" | grep -qw Complete
pgw_drill_exec = $(pgw_web) && peers=$$($(pgw_peers)) && \
	endpoints=$$(echo "$$peers" | sed "s|\([^,:]*\):[0-9]*|$$scheme://\1:9091$$prefix|g") && \
	$(pgw_run) drill --endpoint "$$endpoints" $(DRILL_ARGS)

pushgateway-drill: ## run a drill: real faults with the chart's drill.enabled, or else a leadership transfer; takes DRILL_ARGS
	@$(pgw_announce)
	@$(pgw_find_drill) && if [ -n "$$cronjob" ]; then $(pgw_drill_job); else $(pgw_drill_exec); fi
