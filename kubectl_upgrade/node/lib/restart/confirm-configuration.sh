# Verify, before a component is stopped, that its configuration would let it start again. A process stays healthy after a file that
# it read at its start has been damaged, and then neither the new version nor a revert brings it back.
#
# A trial (try-control-plane.sh) is an earlier step, which starts the new components in isolation, on a copy of etcd's data. The
# file $UPGRADE_CP_KEEP/validated has a line `HASH PATH` for each file with which the running version is known to start.

include common component-health component-processes configuration-files exchange-undo key-pairs kubeconfig static-pod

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
        # Convert the start time from ticks since the boot (100 per second) to seconds since 1970. $1 is the uptime in seconds.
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

# _live_files COMPONENT…: print the paths of their manifests, and of the configuration files that these refer to.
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

# Print the path of each file whose hash differs from the one in $passed_trial.
_changed_since_trial() {
    [ -e "$passed_trial" ] || return 0
    sed '1d; s/^[^ ]* //' "$passed_trial" | hash_files | grep -Fxvf "$passed_trial" | cut -d ' ' -f 2-
}

# Update the hashes in $passed_trial after a restart, so that the files that it has written, such as renewed certificates, do not
# cause another trial.
accept_written_files() {
    local unread hash path
    [ -n "$(_changed_since_trial)" ] || return 0
    # shellcheck disable=SC2046 # a list of words
    unread=$(changed_since_start $(local_components) | cut -d ' ' -f 2-)
    {
        head -n 1 "$passed_trial"
        sed 1d "$passed_trial" | while read -r hash path; do
            # A file that has changed after the start was written by somebody else, so the next restart has to notice it.
            if printf '%s\n' "$unread" | grep -Fxq -e "$path"; then echo "$hash $path"; else printf '%s\n' "$path" | hash_files; fi
        done
    } >"$passed_trial.new" && commit_file "$passed_trial.new" "$passed_trial"
}

# confirm_configuration COMPONENT…: call this before these components restart as they are. It exits if a file has changed since they
# started, and cannot be validated. A rollback or a repair only gets a warning.
confirm_configuration() {
    local changed files hashes
    # A file may change again while it is validated.
    for _ in 1 2 3; do
        hashes=$(_live_files "$@" | hash_files)
        if [ -e "$UPGRADE_CP_KEEP/validated" ] && ! printf '%s\n' "$hashes" | grep -Fxvqf "$UPGRADE_CP_KEEP/validated"; then
            return 0
        fi
        changed=$(changed_since_start "$@")
        if [ -z "$changed" ]; then
            _record_proven_files "$hashes" "$@"
            return 0
        fi
        files=$(printf '%s\n' "$changed" | cut -d ' ' -f 2- | comma_list)
        if in_recovery; then
            warn "these files have changed since the control plane started, and are not validated: $files"
            return 0
        fi
        info "checking that the control plane could start again, because these files have changed since it started: $files"
        _validate "$changed"
        printf '%s\n' "$hashes" | save_state validated || exit 1
    done
    fail "these files keep changing, so they cannot be validated: $files" "pause whatever writes them, then apply again"
}

# _record_proven_files HASHES COMPONENT…: record the files as validated if all these components are ready, since they have started
# with them. A later attempt cannot rely on the ctime, which changes when a restart saves the old files as hard links (exchange.sh).
# If the record is lost, the files are only validated again.
_record_proven_files() {
    local hashes="$1" component
    shift
    for component; do
        { [ -n "$(pids_of "$component")" ] && is_ready "$component" 2>/dev/null; } || return 0
    done
    [ -z "$hashes" ] || printf '%s\n' "$hashes" 2>/dev/null >"$UPGRADE_CP_KEEP/validated"
}

# _validate CHANGED: exit unless the changed files are valid. CHANGED is the output of changed_since_start. try-restart starts
# isolated copies of the components, up to the last one in CHANGED. If it cannot run on this node, each file must have passed the
# trial, or must pass _is_usable.
_validate() {
    local output code component path
    output=$(UPGRADE_CP_CHANGED=$1 /bin/sh "${0%/*}/try-restart.sh" "$(printf '%s\n' "$1" | sed -n '$s/ .*//p')")
    code=$?
    if [ "$code" != "$exit_cannot_validate" ]; then
        printf '%s\n' "$output"
        [ "$code" = 0 ] || exit "$code"
        _require_tried_encryption "$1"
        return
    fi
    while read -r component path; do
        _has_passed_trial "$path" || _is_usable "$component" "$path" ||
            _fail_unvalidated "$component" "$path" "$(last_line "$output")"
    done <<END
$1
END
    info "these files are valid"
}

# _is_usable COMPONENT PATH: validate a file without starting the component.
_is_usable() {
    local code answer
    # shellcheck disable=SC2046 # a list of words
    case $2 in
        # A running kubelet restarts the component by itself if its pod has really changed.
        "$manifests/$1.yaml") [ "$(kubelet_property ActiveState)" = active ] ;;
        "/etc/kubernetes/${1#kube-}.conf")
            ! lacks_client_certificate "$2" && call_api "${2##*/}" "$(kubeconfig_value "$2" server)/api"
            ;;
        *) _live_files $(local_components) | is_usable_pem "$2" ;;
    esac
}

# _require_tried_encryption CHANGED: fail if the encryption configuration has changed, and no trial has tested it. try-restart
# cannot: an API server that lacks a key for the stored data starts on an empty etcd, but never becomes ready on the real one. An
# API server that reloads the file automatically is already using it, and needs no test.
_require_tried_encryption() {
    local path
    path=$(host_path kube-apiserver "$(manifest_flag kube-apiserver encryption-provider-config)")
    if printf '%s\n' "$1" | grep -Fxq "kube-apiserver $path" && ! _has_passed_trial "$path" &&
        ! manifest_value kube-apiserver word | grep -Exq -e '--encryption-provider-config-automatic-reload(=true)?'; then
        _fail_unvalidated kube-apiserver "$path" "only a trial shows whether its keys decrypt the stored data"
    fi
}

# _has_passed_trial PATH: succeed if the file has the same content as in the last trial that passed.
_has_passed_trial() {
    grep -Fxqs -e "$(printf '%s\n' "$1" | hash_files)" "$passed_trial"
}

# _fail_unvalidated COMPONENT PATH WHY
_fail_unvalidated() {
    fail "$2 has changed since $1 started, and cannot be validated: $3" \
        "check that $1 can start with this file. Then restart it yourself (on this node: sudo kill $(pids_of "$1" | head -n 1)), and apply again; nothing was restarted"
}

# Join the lines on stdin with commas.
comma_list() {
    sort -u | paste -s -d , | sed 's/,/, /g'
}
