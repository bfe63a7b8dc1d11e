# Runs .ci/run for every push, and the slow suites every night.
name: checks

on:
  push:
    branches: ["**"]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  check:
    runs-on: ubuntu-latest
    container:
      image: rust:1.100-bookworm
      # The suites create network namespaces, loop devices and containers.
      options: --privileged
    env:
      QUORUMSCALE_CACHE: /var/cache/quorumscale
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade suite builds earlier releases.
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version-file: tests/clients/go.mod
      - uses: actions/setup-node@v5
        with:
          node-version-file: tests/console/package.json
      - uses: mamba-org/setup-micromamba@v2
      # Keeps the list of due suites, the last commit that passed, and the builds that never change.
      - uses: actions/cache@v4
        with:
          path: |
            /var/cache/quorumscale/suites-due
            /var/cache/quorumscale/ci-last-passed
            /var/cache/quorumscale/rocksdb-*
            /var/cache/quorumscale/releases/quorumscale-*
          key: checks-${{ github.run_id }}
          restore-keys: checks-
      - run: git config --global --add safe.directory "$PWD"
      - if: github.event_name == 'push'
        run: .ci/run
      - if: github.event_name != 'push'
        run: make check-all
