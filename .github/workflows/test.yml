name: test
on:
  push: {branches: [main]}
  pull_request:
  workflow_call:
permissions:
  contents: read
# Together, the jobs run each part of .ci/run once.
jobs:
  quick:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version: "3.15"}
      - run: make demo test
        env: {PYTEST_ADDOPTS: --durations=25, PYTHON: python3.15}
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - run: make lint site
        env: {PYTHON: python3.14}
  slow:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - run: make test-slow
        env: {PYTEST_ADDOPTS: --durations=25}
  # the tests with real package managers and clusters; needs a self-hosted runner with Debian 12, cgroup v1, root, micromamba and Go 1.27
  lab:
    runs-on: [self-hosted, upgrade-cp-lab]
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - run: bash .ci/run --lab-only
