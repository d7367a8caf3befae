name: test
on:
  push: {branches: [main]}
  pull_request:
permissions:
  contents: read
# Together, the jobs run each part of .ci/run once.
jobs:
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: {python-version: "3.11"}
      - run: make test lint site
        env: {PYTEST_ADDOPTS: --durations=25}
  slow:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-python@v5
        with: {python-version: "3.11"}
      - run: make test-slow
        env: {PYTEST_ADDOPTS: --durations=25}
  # the tests with real package managers and clusters; needs a self-hosted runner with Debian 12, cgroup v1, root and Go 1.26
  lab:
    runs-on: [self-hosted, upgrade-cp-lab]
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
      - run: bash .ci/run --lab-only
