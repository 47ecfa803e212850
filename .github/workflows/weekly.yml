# The suites that search for known bugs, show findings without the simulator, and run the matrices of the HTTP client and of fixes. They take hours.
name: weekly
on:
  schedule:
    - cron: "0 3 * * 0"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  search:
    strategy:
      fail-fast: false
      matrix:
        suite: [fixes, known_bugs, native, runners, sites, styles]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      # The cases use the servers and the Python of Debian 12.
      image: rust:1.100.1-bookworm
      # The native scripts mount an ext4 on a loop device.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*'
      - uses: Swatinem/rust-cache@v2
        with:
          shared-key: workspace
          save-if: false # ci.yml saves it
      - run: .ci/long ${{ matrix.suite }}
