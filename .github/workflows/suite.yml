# Runs one command as root on Debian 12. The make targets install their own test dependencies.
name: Suite

on:
  workflow_call:
    inputs:
      name:
        type: string
        required: true
      command:
        type: string
        required: true
      minutes:
        type: number
        default: 120

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    container:
      image: rust:1.95.0-bookworm
      # The tests create namespaces, cgroups and loop devices, and kill processes that init must reap.
      options: --privileged --init --cgroupns=host
      volumes: ["/dev:/dev"]
    steps:
      - uses: actions/checkout@v6
        with:
          # Some tests clone the repository, or read and build the last release.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: rustup component add clippy rustfmt
      - name: ${{ inputs.name }}
        run: bash -euo pipefail -c "$SUITE_COMMAND"
        env:
          SUITE_COMMAND: ${{ inputs.command }}
          TEST_LOGS: /tmp/test-logs
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: logs-${{ inputs.name }}-${{ github.run_attempt }}
          path: |
            /tmp/test-logs
            /tmp/drill.*/*.log
            /tmp/drill.*/pods/*/*/*.log
            target/tmp/jepsen-like
            target/bench/memory
            target/fuzz/*-artifacts
          if-no-files-found: ignore
