# The suites that are too slow for every change, or whose results change without one.
# tests/docs/suites.py requires every suite here that .ci/run omits or shortens.
name: Scheduled

on:
  schedule:
    - cron: "23 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: faults
            command: make jepsen
            minutes: 180
          - name: soak
            command: make soak
            minutes: 180
          - name: ledger
            command: make jepsen-ledger
          - name: simulator
            command: make simulate
          - name: fuzzing
            command: rustup toolchain install nightly --profile minimal && make fuzz
          - name: advisories
            command: make deny CHECKS=advisories
          - name: compatibility
            command: make compat-test
          - name: mixed-versions
            command: |
              last=$(awk '/^[0-9]/ { commit = $2 } END { print commit }' tests/compat/releases.txt)
              make jepsen-versions REF="${last:?}"
          - name: compose
            command: make compose-test
          - name: kubernetes
            command: make kube-test
          - name: setups
            command: make systems-test
          - name: clients
            command: make clients-test
          - name: otlp
            command: make otlp-test
          - name: openmetrics
            command: |
              git clone --depth 1 https://github.com/prometheus/OpenMetrics target/OpenMetrics
              make openmetrics-test BODIES=target/OpenMetrics/tests/testdata/parsers
          - name: package
            command: make package-test
          - name: release
            command: |
              apt-get -qq -y --no-install-recommends install binutils-aarch64-linux-gnu python3-pip qemu-user-static dnsmasq-base
              rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
              make release release-test
          - name: log-entries
            command: make bench-entries
          - name: memory-small
            command: make bench-memory BENCH_ARGS="--no-peers --limits 128 512"
            minutes: 360
          - name: memory-large
            command: make bench-memory BENCH_ARGS="--no-peers --limits 2048"
            minutes: 360
    uses: ./.github/workflows/suite.yml
    with:
      name: ${{ matrix.name }}
      command: ${{ matrix.command }}
      minutes: ${{ matrix.minutes || 120 }}
