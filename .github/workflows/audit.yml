# Checks the pinned dependencies for known vulnerabilities. This needs internet access, so it is not part of `make test`.
name: audit
on:
  schedule: [{cron: "17 5 * * *"}]
  push: {branches: [main], paths: [release/requirements.txt]}
  pull_request: {paths: [release/requirements.txt]}
  workflow_call:
permissions:
  contents: read
jobs:
  python:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - run: pipx run 'pip-audit>=2.10,<3' --strict --require-hashes --disable-pip --requirement release/requirements.txt
