# The recipes that people and CI share. `make help` lists them.

CARGO ?= cargo
export CARGO_TERM_COLOR ?= auto
# What is shipped and measured.
RELEASE := --release --features jemalloc
# The same for the long failure tests, compiled in half the time.
UNDER_FAULTS := $(RELEASE) --config profile.release.package.quorumgate.codegen-units=4
# Optimised less, and compiled sooner: for trying it out.
QUICK := --profile quick
# The same for tests under load, with the allocator that is shipped.
UNDER_LOAD := $(QUICK) --features jemalloc
QUICK_BIN := $(abspath $(or $(CARGO_TARGET_DIR),target))/quick/quorumgate
PYTHON := PYTHONPATH=tests/support $(or $(CARGO_TARGET_DIR),target)/test-deps/python/bin/python -B
# Unlike `cargo build`, this has nothing left to compile after `make test`.
BUILD_FOR_TESTS := $(CARGO) test --quiet --test it --no-run

.PHONY: help
help: ## list the recipes
	@awk -F ':.*## ' '/^[a-z-]*:.*## / { printf "%-16s%s\n", $$1, $$2 }' $(MAKEFILE_LIST)

.PHONY: run
run: ## build and serve on :9091, data in ./data
	$(CARGO) run $(QUICK) --

.PHONY: cluster
cluster: ## build and serve three replicas on localhost:9091, 9095 and 9096, data in ./data/cluster
	$(CARGO) build $(QUICK)
	scripts/cluster

.PHONY: drill
drill: ## kill the leader of three replicas on this machine ten times; the page is target/drill.html
	$(CARGO) build $(QUICK)
	"$(QUICK_BIN)" drill --local 3 --rounds 10 --html target/drill.html $(DRILL_ARGS)

.PHONY: test-deps
test-deps: ## fetch what test-all and the other suites need; as root it installs system packages
	scripts/install-test-deps

.PHONY: test
test: ## run the core tests: a few minutes, no root, no network, nothing installed
	@scripts/test core

.PHONY: build-optimised
build-optimised:
	$(CARGO) test --quiet $(UNDER_LOAD) --test jepsen-like --no-run

.PHONY: test-all
test-all: test-deps build-optimised ## run the tests that `make test` leaves out, with an optimised binary
	@QUORUMGATE_BIN="$(or $(QUORUMGATE_BIN),$(QUICK_BIN))" scripts/test rest $(UNDER_LOAD)

.PHONY: package-test
package-test: ## install the program as from elsewhere, by the packaged crate and by the repository
	scripts/test-package

.PHONY: release
release: ## build the archives, SBOMs, chart and checksums of a release, in target/dist or DIST
	scripts/release

.PHONY: release-test
release-test: ## check the files of `make release`, and run both binaries, also without a C library (as root)
	tests/release/run

.PHONY: lint-scripts
lint-scripts: test-deps ## look for mistakes in bash, Python, JavaScript and CSS
	scripts/lint-scripts
	tests/page/run lint

.PHONY: page-test
page-test: test-deps ## use the web page in a headless Chromium
	$(CARGO) test --quiet --test it --no-run
	tests/page/run test

.PHONY: screenshots
screenshots: test-deps ## picture the web page in target/screenshots, and for the README
	$(if $(QUORUMGATE_BIN),,$(CARGO) test --quiet --test it --no-run)
	tests/page/run screenshots target/screenshots
	cp target/screenshots/groups-light.png docs/page.png

.PHONY: bench-page
bench-page: test-deps ## measure the web page with 100,000 groups
	$(if $(QUORUMGATE_BIN),,$(CARGO) build $(RELEASE))
	QUORUMGATE_BIN=$(or $(QUORUMGATE_BIN),target/release/quorumgate) tests/page/run first-view

.PHONY: jepsen-short
jepsen-short: test-deps ## break it for four minutes: the most productive faults (as root)
	$(CARGO) test --quiet $(UNDER_LOAD) --test jepsen-like -- short

.PHONY: jepsen
jepsen: test-deps ## break it with every fault on its own, then by crashes at places in the code: 55 minutes
	$(CARGO) test --quiet $(UNDER_FAULTS) --test jepsen-like -- each
	$(CARGO) test --quiet $(UNDER_FAULTS) --test jepsen-like -- partial
	QUORUMGATE_PLACE=loopback $(CARGO) test --quiet $(UNDER_FAULTS) --test jepsen-like -- \
		run --nemesis isolate-leader --workload mix --seconds 20
	$(CARGO) test --quiet $(UNDER_FAULTS) --features trials --test jepsen-like -- \
		run --nemesis crash-places --workload mix --seconds 120
	$(CARGO) test --quiet $(UNDER_FAULTS) --features trials --test jepsen-like -- \
		run --nemesis crash-in-change --workload mix --seconds 40
	$(CARGO) test --quiet $(UNDER_FAULTS) --features trials --test jepsen-like -- first-starts

.PHONY: jepsen-versions
jepsen-versions: test-deps ## break it while this version and that of a git REF make one cluster (as root)
	QUORUMGATE_OTHER=$$(scripts/build-other $(or $(REF),HEAD~1)) && export QUORUMGATE_OTHER && \
	for workload in puts mix large; do \
		$(CARGO) test --quiet $(UNDER_FAULTS) --test jepsen-like -- \
			run --nemesis mixed-versions --workload $$workload --seconds 60 || exit 1; \
	done

.PHONY: jepsen-ledger
jepsen-ledger: test-deps ## break it on purpose: deliberate bugs, each of which must be noticed (as root)
	scripts/test only $(UNDER_FAULTS) --features trials --lib --test it trials
	$(CARGO) test --quiet $(UNDER_FAULTS) --features trials --test jepsen-like -- ledger

.PHONY: chart-test
chart-test: ## render the chart with every values file, and check what comes out
	tests/chart/run

.PHONY: monitor-test
monitor-test: test-deps ## check alerts and dashboards, by promtool and on a cluster that a Prometheus scrapes
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) tests/monitoring

.PHONY: api-test
api-test: test-deps ## check docs/openapi.yaml against running replicas, and docs/api.md and docs/ctl.md for gaps
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) tests/openapi

.PHONY: compat-test
compat-test: test-deps build-optimised ## check that what worked with each release still works, or only PARTS
	QUORUMGATE_BIN="$(or $(QUORUMGATE_BIN),$(QUICK_BIN))" $(PYTHON) tests/compat $(PARTS)

.PHONY: rust-api-test
rust-api-test: test-deps ## check that the public Rust items of each release still compile
	$(PYTHON) tests/compat rust

.PHONY: openmetrics-test
openmetrics-test: test-deps ## push the OpenMetrics specification's test bodies in the directory BODIES
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) scripts/openmetrics-test $(BODIES)

.PHONY: docs-test
docs-test: test-deps $(if $(QUORUMGATE_BIN),,build-optimised) ## run the shell examples of the manual, or of PAGES, and check its index and links
	QUORUMGATE_BIN="$(or $(QUORUMGATE_BIN),$(QUICK_BIN))" $(PYTHON) tests/docs $(PAGES)

.PHONY: ctl-reference
ctl-reference: test-deps ## regenerate the reference in docs/ctl.md from the help of the binary
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) scripts/ctl-reference

.PHONY: clients-test
clients-test: test-deps ## have real clients push through HAProxy and nginx for MINUTES (60), with quiet spells
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) tests/clients $(or $(MINUTES),60)

.PHONY: otlp-test
otlp-test: test-deps ## export from PROCESSES (200) real SDK processes during failovers, and compare with Prometheus
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	$(PYTHON) tests/clients/otlp.py $(or $(PROCESSES),200) $(if $(RECORD),--record=$(RECORD))

.PHONY: dashboards
dashboards: test-deps ## write the dashboards for Grafana anew, from scripts/dashboards/
	$(PYTHON) scripts/dashboards helm/pushgateway/files/dashboards

.PHONY: kube-test
kube-test: test-deps ## install the chart on a temporary Kubernetes and run all fault scenarios, or STORIES (as root)
	$(if $(QUORUMGATE_BIN),,$(CARGO) build $(UNDER_LOAD))
	QUORUMGATE_BIN=$(or $(QUORUMGATE_BIN),$(QUICK_BIN)) $(PYTHON) tests/kube/run $(STORIES)

.PHONY: manifests
manifests: test-deps ## write the plain manifests and the jsonnet's objects in deploy/ anew, from the chart
	helm=$$(scripts/conda-tool kubernetes-helm helm) && HELM=$$helm $(PYTHON) scripts/manifests

.PHONY: systems-test
systems-test: test-deps ## follow the pages of docs/setups/, or of SETUPS, on a throw-away Kubernetes (as root)
	$(if $(QUORUMGATE_BIN),,$(BUILD_FOR_TESTS))
	tests/systems/run $(SETUPS)

.PHONY: compose-test
compose-test: ## build the image, run docker-compose.yml and break it (as root)
	tests/compose/run

.PHONY: simulate
simulate: ## break the Raft layer in simulated time, with SIM_SEEDS fresh schedules
	SIM_SEEDS=$(or $(SIM_SEEDS),2000) scripts/test only $(UNDER_FAULTS) --lib sim:: -- --nocapture

.PHONY: fuzz
fuzz: ## run each fuzz target for FUZZ_SECONDS (600); needs a nightly compiler
	for file in fuzz/targets/*.rs; do scripts/fuzz "$$(basename "$$file" .rs)" $(or $(FUZZ_SECONDS),600) || exit 1; done

.PHONY: soak
soak: test-deps ## break it for HOURS with overlapping faults
	$(CARGO) test --quiet $(UNDER_FAULTS) --features trials --test jepsen-like -- soak --hours $(or $(HOURS),1) \
		--seconds $(or $(SECONDS),60)

.PHONY: bench-deps
bench-deps: ## fetch what the benchmarks run: the Pushgateway, VictoriaMetrics, etcd and node_exporter
	scripts/install-test-deps bench

# The build that idle CPU, restart time and disk use are compared with, unless BASE names a program.
FIND_BASE = base=$(or $(BASE),$$(scripts/build-other f562ca8))

.PHONY: bench
bench: bench-deps ## measure one replica beside its peers (BENCH_ARGS=--only=targets, or --quick to try it)
	$(FIND_BASE) && $(CARGO) bench --features jemalloc --bench isolated --bench log --bench versus -- \
		--base="$$base" $(BENCH_ARGS)

.PHONY: bench-cluster
bench-cluster: bench-deps ## measure three replicas beside etcd (BENCH_ARGS as for bench, or --only=sizing)
	$(FIND_BASE) && $(CARGO) bench --features jemalloc --bench cluster -- --base="$$base" $(BENCH_ARGS)

.PHONY: bench-traces
bench-traces: ## count with valgrind what traces cost a push, beside the program BASE
	$(if $(BASE),,$(error name the program to compare with: BASE=path))
	$(if $(PROGRAM),,$(CARGO) build $(RELEASE))
	PYTHONPATH=tests/support python3 -B tests/cost/run $(or $(PROGRAM),target/release/quorumgate) $(BASE) $(BENCH_ARGS)

.PHONY: bench-entries
bench-entries: test-deps ## apply the most expensive log entries to 100,000 groups under a memory limit
	$(if $(PROGRAM),,$(CARGO) build $(RELEASE))
	$(PYTHON) tests/cost/entries $(or $(PROGRAM),target/release/quorumgate) $(BASE) $(BENCH_ARGS)

.PHONY: verify
verify: lint test test-all ## everything that a change must pass; writes nothing

.PHONY: version-test
version-test: ## check that all copies of the version agree, and that scripts/version sets them
	scripts/test-version

.PHONY: lint
lint: version-test ## check formatting, lints and the documentation
	$(CARGO) fmt --check
	$(CARGO) clippy --quiet --all-targets -- -D warnings
	$(CARGO) clippy --quiet --all-targets --features jemalloc,trials -- -D warnings
	$(MAKE) --no-print-directory lint-scripts
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --quiet --no-deps --document-private-items

.PHONY: deny
deny: ## check licences, sources and known holes of what is depended on; CHECKS names some of them
	deny=$$(scripts/conda-tool cargo-deny cargo-deny) && "$$deny" --locked --all-features check $(CHECKS)

.PHONY: fix
fix: ## the same rules as verify, applied to the tree
	$(CARGO) clippy --quiet --all-targets --fix --allow-dirty --allow-staged
	$(CARGO) fmt
