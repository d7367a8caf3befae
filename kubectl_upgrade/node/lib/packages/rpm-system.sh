# The functions of system-packages.sh for dnf and zypper.
# `run_sandbox` is a directory with links to the node's .repo files and a cache of its own. dnf and zypper use it once `sandbox`
# is set to it.

include packages require-space rpm rpm-repository rpm-updates rpm-versions

run_sandbox=$UPGRADE_CP_KEEP/updates

# query_manager ARGUMENT…: run dnf or zypper, and print its output if it succeeds.
query_manager() {
    run_manager "$@" >/dev/null && cat "$manager_output"
}

# Build the sandbox from scratch, and download the index of every repository into it.
refresh_lists() {
    local file
    { rm -rf "$run_sandbox" && mkdir -p "$run_sandbox/repos" "$run_sandbox/packages"; } || fail_to_write "$run_sandbox"
    for file in $(repository_files); do
        ln -s "$file" "$run_sandbox/repos/" || fail_to_write "$run_sandbox/repos"
    done
    use_lists
    info "fetching the package index"
    refresh_index || fail "cannot download the package index" "$fix_repository"
}

# Sets `sandbox` to the run's sandbox, which later commands then use.
use_lists() {
    sandbox=$run_sandbox
}

# Download the packages in `updates`, which has lines of `update NAME OLD NEW`. Then add to `updates` a line for each dependency
# that was downloaded too, and `removes NAME` for each package that would be removed. Fails if a package to update is on hold.
download_updates() {
    local name new held
    require_free_space "$UPGRADE_CP_KEEP" "$estimated_bytes" "to download updates"
    # shellcheck disable=SC2046 # a list of words
    download_to "$run_sandbox/packages" $(printf '%s\n' "$updates" | awk '$1 == "update" { print $2 "=" $4 }') ||
        fail "cannot download updates" "$fix_package_error"
    updates=$({
        printf '%s\n' "$updates"
        # dnf and zypper remove a package only if a new one obsoletes it
        sed -n 's/^ *replacing  *\([^ ]*\)\..*/removes \1/p; /going to be REMOVED:$/{n; s/^ */removes /p;}' "$manager_output"
        find "$run_sandbox/packages" -name '*.rpm' -exec rpm -qp --nosignature --qf '%{NAME} %{EVR}\n' '{}' + 2>/dev/null |
            sort -u | while read -r name new; do
                printf '%s\n' "$updates" | grep -q "^update $name " || echo "update $name $(newest_installed "$name") ${new#0:}"
            done
    } | sed '/^$/d')
    held=$(printf '%s\n' "$updates" | sed -n 's/^update \([^ ]*\) .*/\1/p' | filter_held | tr '\n' ' ')
    [ -z "$held" ] || fail "updates need newer versions of packages that are on hold: $held" \
        "put the packages that need them on hold too, or remove these holds, then apply again"
}

# install_updates LINES: install the downloaded file of each line `update NAME OLD NEW`. Skips packages that were put on hold
# after the download.
install_updates() {
    local held files name new
    held=$(printf '%s\n' "$1" | cut -d ' ' -f 2 | filter_held)
    files=$(printf '%s\n' "$1" | while read -r _ name _ new; do
        printf '%s\n' "$held" | grep -Fxq "$name" || find "$run_sandbox/packages" -name "$name-${new#*:}.*.rpm"
    done)
    # shellcheck disable=SC2086 # a list of words
    [ -z "$files" ] || install_file $files
}

has_update() {
    has_at_least "$1" "$2"
}
