name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

defaults:
  run:
    shell: bash

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.95.0-bookworm
      # The fault tests create namespaces and loop devices, and kill processes that init must reap.
      options: --privileged --init
      volumes: ["/dev:/dev"]
    steps:
      - uses: actions/checkout@v6
        with:
          # Some tests clone the repository, or build an earlier release.
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - run: rustup component add clippy rustfmt
      - run: .ci/run
        env:
          TEST_LOGS: /tmp/test-logs
      - if: failure()
        uses: actions/upload-artifact@v6
        with:
          name: test-logs-${{ github.run_attempt }}
          path: /tmp/test-logs
          if-no-files-found: ignore

  image:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: docker/setup-buildx-action@v4
      - run: docker buildx build --platform linux/amd64,linux/arm64 --output type=cacheonly .
