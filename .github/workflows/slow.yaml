# Runs the tests at their full sizes, which take too long for every change.
name: Slow tests

on:
  schedule:
    - cron: "43 1 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  tests:
    strategy:
      fail-fast: false
      matrix:
        step: [simulation, faults, soak, planted, tests, console, clients]
    runs-on: ubuntu-latest
    timeout-minutes: 300
    # The tests install Debian 12 packages, create network namespaces and mount small file systems.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    steps:
      - uses: actions/checkout@v7
      - run: rustup component add rustfmt
      - uses: taiki-e/install-action@nextest
      - if: matrix.step == 'clients'
        uses: actions/setup-node@v6
        with:
          node-version-file: .node-version
      - if: matrix.step == 'clients'
        uses: mamba-org/setup-micromamba@v3
      - run: .ci/release ${{ matrix.step }}
