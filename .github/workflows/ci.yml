# This workflow has been checked with actionlint, but has not run on GitHub yet.
name: CI
on:
  push:
  pull_request:
  schedule:
    - cron: "17 3 * * 0" # the hunt
  workflow_dispatch: # the release check
permissions:
  contents: read
jobs:
  check:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        command: >-
          ${{ fromJSON(github.event_name == 'workflow_dispatch' && '["scripts/release"]' ||
          github.event_name == 'schedule' &&
          '["scripts/hunt seeds", "scripts/hunt chaos", "scripts/hunt faults", "scripts/hunt fuzz", "scripts/hunt sanitizers"]' ||
          '[".ci/run"]') }}
    runs-on: ubuntu-24.04
    # Ubuntu 24.04 lacks Clang 22. The tests create network namespaces and mounts, so they need privileges.
    container:
      image: debian:12
      options: --privileged --init
    timeout-minutes: 120
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends git ca-certificates
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # tests build earlier releases from the history
      # With it, scripts/setup installs GCC, CMake and Node.js.
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$PWD" && ${{ matrix.command }}
