name: ci
on: [push, pull_request]
jobs:
  check:
    strategy:
      fail-fast: false
      matrix:
        # Further suites are in cases.yml and weekly.yml. The suite `histories` needs files that are not in the repository.
        command:
          - .ci/run
          - .ci/long slow ports
          - .ci/long packaged instructions
          - .ci/long release wheel page limits
          - .ci/long tokio peers schedulers sdks compose sql
          - .ci/long engines services
          - .ci/long images registries
          - .ci/long full
          - .ci/long models mutations
          - .ci/long cpython differential unprivileged
          - .ci/long servers
          - .ci/long aarch64
          - .ci/long windows
    runs-on: ubuntu-latest
    container:
      # The compiler of tests/benches/instructions.txt, and the versions of Debian's engines whose failures are known.
      image: rust:1.100.1-bookworm
      # One test mounts an ext4 on a loop device.
      options: --init --privileged --volume /dev:/dev
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 26
      - if: contains(matrix.command, 'compose') || contains(matrix.command, 'wheel')
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - run: git config --global --add safe.directory '*' && rustup component add clippy rustfmt
      - run: ${{ matrix.command }}
