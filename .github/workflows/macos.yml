# faultrun needs Linux. raft-sim and the programs for sim-io do not.
name: macos
on: [push, pull_request]
permissions:
  contents: read
jobs:
  raft-sim:
    runs-on: macos-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - run: cargo run --locked -p bin -- campaign
      - name: A planted defect is found
        run: |
          status=0
          target/debug/raft-sim campaign --mutant double_vote --seeds 20 --fail-fast || status=$?
          test "$status" = 1
