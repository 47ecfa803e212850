name: cases
on: [push, pull_request]
jobs:
  replay:
    strategy:
      fail-fast: false
      matrix:
        suite: [applications, async_bugs, attributes, calls, cases, consensus, features, raft_kv, tokio_versions, unedited_tokio]
    runs-on: ubuntu-latest
    container:
      # The cases use the servers and the Python of Debian 12.
      image: rust:1.100.1-bookworm
      # Docker's default profile forbids the fixed addresses that exact replays need.
      options: --init --security-opt seccomp=unconfined
    steps:
      - uses: actions/checkout@v4
      - if: matrix.suite == 'cases' || matrix.suite == 'applications'
        uses: actions/setup-node@v4
        with:
          node-version: 26
      - if: matrix.suite == 'cases'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*' && rustup component add clippy
      - run: .ci/long ${{ matrix.suite }}
