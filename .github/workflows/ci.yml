# This workflow has been checked with actionlint, but has not run on GitHub yet.
name: CI
on: [push, pull_request]
permissions:
  contents: read
jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # tests build earlier releases from the history
      # Only these versions are enforced.
      - run: sudo apt-get update && sudo apt-get install -y clang-tidy-14 clang-format-14
      # The tests create network namespaces and mounts, so they need root.
      - run: sudo git config --global --add safe.directory "$PWD" && sudo .ci/run
