# Continues the proof for eight hours, and commits its results (see docs/internals/testing.md).
name: nightly
on:
  schedule: [{cron: "23 21 * * *"}]
  workflow_dispatch:
concurrency: nightly
permissions:
  contents: read
jobs:
  proof:
    runs-on: [self-hosted, upgrade-cp-lab]
    timeout-minutes: 600
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - run: make packages lab-cache
      - run: make proof ARGS="--minutes 480"
      - if: always()
        uses: actions/upload-artifact@043fb46d1a93c77aae656e7c1c64a875d1fc6a0a  # v7.0.1
        with: {name: results, path: tests/e2e/results.yaml, overwrite: true}
      - if: always()
        run: .venv/bin/python -m tests.lab down
  # The self-hosted runner also runs pull requests as root, so it never gets a token that can push.
  record:
    needs: proof
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions: {contents: write}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
        with: {python-version-file: .python-version}
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c  # v8.0.1
        with: {name: results, path: "${{ runner.temp }}/results"}
      - run: |
          cp "$RUNNER_TEMP/results/results.yaml" tests/e2e/
          if git diff --quiet; then exit 0; fi
          git config user.name 'github-actions[bot]'
          git config user.email '41898282+github-actions[bot]@users.noreply.github.com'
          git commit --message 'Record the results of the nightly proof' tests/e2e/results.yaml
          git pull --rebase origin "$GITHUB_REF_NAME"
          make product
          .venv/bin/python -m tools.proof.page
          git commit --all --amend --no-edit
          git push origin "HEAD:$GITHUB_REF_NAME"
