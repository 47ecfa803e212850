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
    container:
      # The cases use the servers and the Python of Debian 12.
      image: rust:1.100.1-bookworm
      # The native scripts mount an ext4 on a loop device.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*'
      - run: .ci/long ${{ matrix.suite }}
