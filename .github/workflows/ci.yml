name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-latest, macos-latest, windows-latest]
        node: [26]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
      - run: npm ci
      - run: npm test

  full:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    strategy:
      fail-fast: false
      matrix:
        stage: [readme, checks, stress, integration, load, e2e, interop]
    env:
      NEEDS_PROGRAMS: ${{ contains(fromJSON('["integration", "load", "e2e", "interop"]'), matrix.stage) }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: node:26-bookworm
      # Tests create namespaces, and wait until killed processes are reaped.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade tests build the last release.
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      # The checkout belongs to the runner's user, but the container runs as root.
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - if: env.NEEDS_PROGRAMS == 'true'
        uses: actions/cache@v6
        with:
          path: .programs
          key: programs-${{ hashFiles('.ci/install-programs') }}
      - run: .ci/run ${{ matrix.stage }}

  # This stage uses the runner's Docker, so it cannot run in the container of the others.
  containers:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
      - run: .ci/run containers

  # A new advisory can appear on any day, so the audit gates no commit.
  audit:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      # The bundled packages are devDependencies.
      - run: npm audit --package-lock-only --include=dev

  # Random searches can fail on any commit, so they gate none.
  long:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-latest
    timeout-minutes: 360
    container:
      image: node:26-bookworm
      options: --privileged --init
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: npm ci
      - run: .ci/install-programs
      - run: npm run test:long
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: etcd-copies
          path: /tmp/raft-etcd-copy-*
          if-no-files-found: ignore
