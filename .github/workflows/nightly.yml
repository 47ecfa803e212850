# The long suites that fit into a night. Further ones are in cases.yml and weekly.yml.
name: nightly
on:
  schedule:
    - cron: "0 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  long:
    strategy:
      fail-fast: false
      matrix:
        # The suite `histories` needs files that are not in the repository.
        suites:
          - slow ports
          - packaged instructions
          - release wheel page limits
          - tokio peers schedulers sdks compose sql
          - engines services
          - images registries
          - full
          - models mutations
          - cpython differential unprivileged
          - servers
          - aarch64
          - windows
    runs-on: ubuntu-latest
    timeout-minutes: 180
    container:
      # The compiler of tests/benches/instructions.txt, and the versions of Debian's engines whose failures are known.
      image: rust:1.100.1-bookworm
      # One test mounts an ext4 on a loop device.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - if: contains(matrix.suites, 'compose') || contains(matrix.suites, 'wheel')
        uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*' && rustup component add clippy rustfmt
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: workspace
          save-if: false # ci.yml saves it
      - run: .ci/long ${{ matrix.suites }}
