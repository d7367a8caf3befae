# Posts the review of the plans in a pull request as a comment, and fails if a plan or policy has a warning. It needs no
# access to any cluster. Name the plans CONTEXT.upgrade.yaml, and the policies upgrade.yaml.
# Copy this file to .github/workflows. Replace GIT_URL with the URL of your clone of kubectl upgrade-cp, and COMMIT with a
# commit that you have reviewed. A pull request from a fork is validated, but gets no comment.
name: upgrade plans
on:
  pull_request: {paths: ['**.upgrade.yaml', '**/upgrade.yaml']}
permissions: {contents: read, pull-requests: write}
jobs:
  review:
    runs-on: ubuntu-latest
    env:
      # What you pass to `apply`: files, or directories for a fleet. A directory has a different digest than its plans.
      REVIEW: files
      # The warnings that you accept, such as: --allow waiver/cgroup-v1
      VALIDATE_FLAGS: ''
      BASE: ${{ github.event.pull_request.base.sha }}
      NUMBER: ${{ github.event.pull_request.number }}
      GH_TOKEN: ${{ github.token }}
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1  # v7.0.1
      with: {fetch-depth: 0}
    - uses: actions/setup-python@5fda3b95a4ea91299a34e894583c3862153e4b97  # v7.0.0
      with: {python-version: "3.15"}
    - run: pipx install --python python3.15 git+GIT_URL@COMMIT
    - name: Review
      # GitHub accepts 65,536 characters in a comment: 55,000 for the reviews, and 10,000 for the changes.
      run: |
        set -o pipefail
        git diff --name-only --diff-filter=d -z "$BASE"... -- '*.upgrade.yaml' > "$RUNNER_TEMP/plans"
        if [ "$REVIEW" = directories ]; then
          mapfile -d '' paths < <(xargs -0 --no-run-if-empty dirname -z -- < "$RUNNER_TEMP/plans" | sort -zu)
        else
          mapfile -d '' paths < "$RUNNER_TEMP/plans"
        fi
        for path in "${paths[@]}"; do
          kubectl-upgrade_cp show -o markdown --max-bytes $((55000 / ${#paths[@]} - 1)) -- "$path"
          echo
        done > "$RUNNER_TEMP/review.md"
        while IFS= read -r -d '' plan; do
          if git show "$BASE:$plan" > "$RUNNER_TEMP/reviewed.yaml" 2> /dev/null; then
            printf '%s:\n' "$plan"
            kubectl-upgrade_cp diff -- "$RUNNER_TEMP/reviewed.yaml" "$plan" || [ $? -eq 1 ]
          fi
        done < "$RUNNER_TEMP/plans" > "$RUNNER_TEMP/changes"
        if [ -s "$RUNNER_TEMP/changes" ]; then
          printf 'Changes since the last review:\n\n'
          # indented, so that no text from a plan can escape the code block
          LC_ALL=C awk '(size += length($0) + 5) > 10000 { print "    ... (shortened)"; exit } { print "    " $0 }' \
            "$RUNNER_TEMP/changes"
        fi >> "$RUNNER_TEMP/review.md"
    - name: Comment
      if: github.event.pull_request.head.repo.full_name == github.repository
      run: |
        test ! -s "$RUNNER_TEMP/review.md" ||
          gh pr comment "$NUMBER" --body-file "$RUNNER_TEMP/review.md" --edit-last --create-if-none
    - name: Validate
      run: |
        set -o pipefail
        read -ra flags <<< "$VALIDATE_FLAGS"
        git diff --name-only --diff-filter=d -z "$BASE"... -- '*.upgrade.yaml' ':(glob)**/upgrade.yaml' ':!.github' |
          xargs -0 --no-run-if-empty kubectl-upgrade_cp validate --strict "${flags[@]}" --
