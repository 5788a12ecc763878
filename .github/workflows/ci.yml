# See docs/internals/testing.md#hosted-workflow.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    # .ci/run installs Debian packages as root.
    container:
      image: node:26-bookworm
      # The tests kill processes, which init must reap. They also create namespaces, install their own system
      # call filters, and put stores into /dev/shm.
      options: --init --cap-add SYS_ADMIN --security-opt seccomp=unconfined --shm-size 4g
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run

  install:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - name: Install the package, and run the README's program
        run: .ci/install
        shell: bash
