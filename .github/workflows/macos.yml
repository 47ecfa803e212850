# faultrun needs Linux. raft-sim and the programs for sim-io do not.
name: macos
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}
jobs:
  raft-sim:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: rustup toolchain install 1.100.1 --profile minimal && rustup default 1.100.1
      - uses: Swatinem/rust-cache@v2
        with:
          save-if: ${{ github.ref == 'refs/heads/main' }}
      - run: cargo run --locked -p bin -- campaign
      - name: A planted defect is found
        run: |
          status=0
          target/debug/raft-sim campaign --mutant double_vote --seeds 20 --fail-fast || status=$?
          test "$status" = 1
