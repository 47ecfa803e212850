# The suite `histories` reads the test data of three other checkers, which is not in this repository.
name: histories
on: [push, pull_request]
permissions:
  contents: read
jobs:
  histories:
    runs-on: ubuntu-latest
    container:
      image: rust:1.95.0-bookworm
      options: --init --security-opt seccomp=unconfined
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/checkout@v4
        with:
          repository: anishathalye/porcupine
          ref: 55508eb201b314c218d7e8412c3ea4b9499a5f53
          path: target/checkouts/porcupine
          persist-credentials: false
      - uses: actions/checkout@v4
        with:
          repository: jepsen-io/knossos
          ref: 9b2c79e93c601fff49d7886963cc4fd7b61b728d
          path: target/checkouts/knossos
          persist-credentials: false
      - uses: actions/checkout@v4
        with:
          repository: ligurio/elle-cli
          ref: 0e3fd6ea923f8c2f1ee89f153e0e413530b1fa43
          path: target/checkouts/elle-cli
          persist-credentials: false
      - run: tests/histories/collect target/checkouts target/histories
      - run: LIN_DATA=target/histories .ci/long histories
