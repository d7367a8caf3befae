# Stop no component that could not start again. A process stays healthy after a file that it read at its start has been damaged,
# and then neither the new version nor a revert brings it back.

include common component-health component-processes configuration-files exchange-undo key-pairs static-pod

# The last trial that has passed in this run: a line with its arguments, and then the output of hash_files for its configuration.
passed_trial=$UPGRADE_CP_KEEP/passed-trial
# The exit code with which try-restart says that it cannot run on this node.
exit_cannot_validate=3

# changed_since_start COMPONENT…: print `COMPONENT PATH` for each configuration file, or manifest, that has changed since the process
# started. A component that is not running has none.
changed_since_start() {
    local component ticks started path target
    for component; do
        ticks=$(process_start "$(pids_of "$component" | head -n 1)")
        [ -n "$ticks" ] || continue
        started=$(awk -v now="$(date +%s.%N)" -v ticks="$ticks" '{ printf "%.2f", now - $1 + ticks / 100 }' /proc/uptime)
        _live_files "$component" | while IFS= read -r path; do
            target=$path
            if [ -h "$path" ]; then target=$(readlink -m "$path"); fi
            # Deleting a file changes its directory.
            while [ ! -e "$target" ]; do target=$(dirname "$target"); done
            [ -z "$(find "$path" "$target" -maxdepth 0 -newerct "@$started" 2>/dev/null)" ] || echo "$component $path"
        done
    done
}

# _live_files COMPONENT…
_live_files() {
    local component
    for component; do
        echo "$manifests/$component.yaml"
        static_pod "$manifests/$component.yaml" "$component" | configuration_files
    done
}

# confirm_tried_configuration COMPONENT…: call this before these components restart with what the trial has tested, if there was one.
# It repeats the trial if a file has changed since, and exits unless the running version could start again too.
confirm_tried_configuration() {
    local changed
    [ "$#" -gt 0 ] || return 0
    changed=$(_changed_since_trial | comma_list)
    if [ -n "$changed" ]; then
        # The trial reads kubeadm-config from the API. If that is unavailable, the restart may be what restores it.
        if retry_for 10 1 is_ready kube-apiserver; then
            info "repeating the trial, because these files have changed since: $changed"
            # shellcheck disable=SC2046 # a list of words
            /bin/sh "${0%/*}/try-control-plane.sh" $(head -n 1 "$passed_trial") repeated || exit
        else
            warn "the trial cannot be repeated while the API server is not ready, although these files have changed since: $changed"
        fi
    fi
    confirm_configuration "$@"
}

# Print the paths.
_changed_since_trial() {
    [ -e "$passed_trial" ] || return 0
    sed '1d; s/^[^ ]* //' "$passed_trial" | hash_files | grep -Fxvf "$passed_trial" | cut -d ' ' -f 2-
}

# Call this after a restart. The files that it has written, such as renewed certificates, need no further trial.
accept_written_files() {
    local unread hash path
    [ -n "$(_changed_since_trial)" ] || return 0
    # shellcheck disable=SC2046 # a list of words
    unread=$(changed_since_start $(local_components) | cut -d ' ' -f 2-)
    {
        head -n 1 "$passed_trial"
        sed 1d "$passed_trial" | while read -r hash path; do
            # A file that has changed after the start was written by somebody else, so the next restart has to notice it.
            if printf '%s\n' "$unread" | grep -Fxq -e "$path"; then echo "$hash $path"; else echo "$path" | hash_files; fi
        done
    } >"$passed_trial.new" && commit_file "$passed_trial.new" "$passed_trial"
}

# confirm_configuration COMPONENT…: call this before these components restart as they are. It exits if a file has changed since they
# started, and cannot be validated. A rollback or a repair only gets a warning.
confirm_configuration() {
    local changed files hashes
    # A file may change again while it is validated.
    for _ in 1 2 3; do
        changed=$(changed_since_start "$@")
        [ -n "$changed" ] || return 0
        files=$(printf '%s\n' "$changed" | cut -d ' ' -f 2- | comma_list)
        if in_recovery; then
            warn "these files have changed since the control plane started, and are not validated: $files"
            return 0
        fi
        hashes=$(_live_files "$@" | hash_files)
        if [ -e "$UPGRADE_CP_KEEP/validated" ] && ! printf '%s\n' "$hashes" | grep -Fxvqf "$UPGRADE_CP_KEEP/validated"; then
            return 0
        fi
        info "checking that the control plane could start again, because these files have changed since it started: $files"
        _validate "$changed" "$@"
        printf '%s\n' "$hashes" | save_state validated || exit 1
    done
    fail "these files keep changing, so they cannot be validated: $files" "pause whatever writes them, then apply again"
}

# _validate CHANGED COMPONENT…: let the components themselves judge the files. Where they cannot, each file needs other evidence.
_validate() {
    local changed="$1" output code component path
    shift
    output=$(UPGRADE_CP_CHANGED=$changed /bin/sh "${0%/*}/try-restart.sh" "$(printf '%s\n' "$changed" | sed -n '$s/ .*//p')")
    code=$?
    if [ "$code" != "$exit_cannot_validate" ]; then
        printf '%s\n' "$output"
        [ "$code" = 0 ] || exit "$code"
        return 0
    fi
    while read -r component path; do
        grep -Fxqs -e "$(echo "$path" | hash_files)" "$passed_trial" || _live_files "$component" | is_usable_pem "$path" ||
            fail "$path has changed since $component started, and cannot be validated: $(last_line "$output")" \
                "check that $component can start with this file. Then restart it yourself (on this node: sudo kill $(pids_of "$component" | head -n 1)), and apply again; nothing was restarted"
    done <<END
$changed
END
    info "these files are valid"
}

# Join the lines on stdin with commas.
comma_list() {
    sort -u | paste -s -d , | sed 's/,/, /g'
}
