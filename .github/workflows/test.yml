# Runs the two commands of the README on each supported Debian release. .ci/run has the complete checks.
name: test

on: [push, pull_request]

permissions:
  contents: read

jobs:
  readme:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        image: ['debian:12', 'debian:13']
    container: ${{ matrix.image }}
    steps:
      - uses: actions/checkout@v5
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: scripts/deps/toolchain
      - run: scripts/demo
      - run: scripts/test
