# The README's commands and the checks, and the check of kv's earlier releases.
# `.ci/run` also runs the longer suites, which need root and more tools.
name: test

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - name: npm start serves a put and a get
        run: |
          npm start &
          cluster=$!
          trap 'kill "$cluster"; wait "$cluster"' EXIT
          timeout 120 sh -c 'until npx kv put hello world; do sleep 1; done'
          test "$(npx kv get hello)" = world
      - run: npm test
      - run: npx vitest run --project full-costly --project full-drills .costly.test
      - run: npm run check

  releases:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v7
        with:
          # The check builds the earlier releases from the history.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: 26
          cache: npm
      - run: npm ci
      - run: npm run test:releases
