# Runs the long and timed files every night: the planted bugs, the simulator's seeds and the upgrade drills.
name: long

on:
  schedule:
    - cron: '43 1 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    runs-on: ubuntu-latest
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        project: [full-planted, full-seeds, full-drills, full-dev, full-timed]
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade drills build the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npx vitest run --project ${{ matrix.project }}
