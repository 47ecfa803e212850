# Builds the wheel and the archive of faultrun and raft-sim, and keeps them as artifacts of the run. It publishes nothing.
name: release
on:
  push:
    tags: ["v*"]
  workflow_dispatch:
permissions:
  contents: read
jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        # The script tries its files, which an emulator could not run.
        include:
          - { architecture: x86_64, runner: ubuntu-latest }
          - { architecture: aarch64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      # An executable from this image needs glibc 2.34. Distributions that come with Linux 5.19 or later have that, and no test
      # runs on an older one.
      image: rust:1.100.1-bookworm
      options: --init --security-opt seccomp=unconfined
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - run: apt-get update --quiet=2 && apt-get install --quiet=2 --yes --no-install-recommends python3-venv
      - run: .ci/release target/dist
      - uses: actions/upload-artifact@v7
        with:
          name: faultrun-${{ matrix.architecture }}-linux
          path: target/dist
          if-no-files-found: error
