# The nightly suites that replay others' bugs, and need no privileges.
name: cases
on:
  schedule:
    - cron: "0 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  replay:
    strategy:
      fail-fast: false
      matrix:
        suite: [applications, async_bugs, attributes, calls, cases, consensus, features, raft_kv, tokio_versions, unedited_tokio]
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # The cases use the servers and the Python of Debian 12.
      image: rust:1.100.1-bookworm
      # Docker's default profile forbids the fixed addresses that exact replays need.
      options: --init --security-opt seccomp=unconfined
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - if: matrix.suite == 'cases' || matrix.suite == 'applications'
        uses: actions/setup-node@v7
        with:
          node-version: 26
      - if: matrix.suite == 'cases'
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*' && rustup component add clippy
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: workspace
          save-if: false # ci.yml saves it
      - run: .ci/long ${{ matrix.suite }}
