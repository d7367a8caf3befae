# Upgrades a one-node cluster on a hosted runner, with the official packages and images and with Calico (see docs/reference/tested.md).
name: ubuntu
on:
  push: {branches: [main]}
  schedule: [{cron: "41 4 * * 1"}]
  workflow_dispatch:
  workflow_call:
permissions:
  contents: read
jobs:
  one-node:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-26.04]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
        with: {persist-credentials: false}
      # the same Python as in a release
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - run: make dist
      - run: sudo tools/one-node-test.sh --destroy-this-machine
      - name: Make the plans, reports and logs readable
        if: always()
        run: sudo chmod --recursive a+rX /var/log/upgrade-cp-test || true
      - if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: "one-node-${{ matrix.runner }}", path: /var/log/upgrade-cp-test}
