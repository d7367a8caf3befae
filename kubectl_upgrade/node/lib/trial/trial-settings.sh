# In the trial, let the new kubeadm upgrade the add-ons of the copy, and check which of the operator's settings are gone then.
# `trial_dir` is the trial's directory (trial-stages.sh), and the action sets `version` to the version that is tried.

include find-kubeadm render-manifests kept-settings kubeadm-objects render-kubelet

# kubeadm_on_copy PHASE SUBPHASE: run a phase of `kubeadm upgrade apply` against the trial's API server. admin.conf may name a load
# balancer, whose name and port do not exist in the trial.
kubeadm_on_copy() {
    find_kubeadm "$version"
    cat >"$trial_dir/kubeconfig" <<EOF
apiVersion: v1
kind: Config
current-context: trial
contexts: [{name: trial, context: {cluster: trial, user: trial}}]
clusters: [{name: trial, cluster: {server: '$url', certificate-authority: '$trial_dir/certificate-authority'}}]
users: [{name: trial, user: {client-certificate: '$trial_dir/client-certificate', client-key: '$trial_dir/client-key'}}]
EOF
    # shellcheck disable=SC2016 # the inner shell expands these variables
    run_on_overlay 'timeout -k 1 "$((60 * SLOWNESS))" env -u KUBECONFIG "$@" </dev/null' \
        "$kubeadm" upgrade apply phase "$@" "$version" "--kubeconfig=$trial_dir/kubeconfig"
    report_timeout "$?" 60 kubeadm
}

# Upgrade the add-ons of the copy once, and restore the settings that the plan keeps. kubeadm's output is in
# $trial_dir/kubeadm-output.
upgrade_copied_add_ons() {
    local phase
    phase=$(add_on_phase)
    if [ -z "$phase" ] || [ -e "$trial_dir/add-ons-upgraded" ]; then
        return 0
    fi
    kubeadm_on_copy addon "$phase" >"$trial_dir/kubeadm-output" 2>&1 || return
    restore_kept_objects >/dev/null
    : >"$trial_dir/add-ons-upgraded"
}

# Fail if kubeadm would overwrite a setting that the plan does not name, which means that someone has set it since the plan was
# made. Returns 1 if the check was skipped. For the functions that it calls, `server` is the URL of the trial's API server.
check_kept_settings() {
    local differences="$trial_dir/differences" output="$trial_dir/kubeadm-output" server="$url" object unnamed
    if ! _compare_copied_objects >"$differences" 2>"$output"; then
        report_not_tried "only its check of the add-on settings that kubeadm overwrites: $(tail -n 1 "$output")"
        return 1
    fi
    grep -q '^lost ' "$differences" || return 0
    # a kubeadm of another version also reports its own changes
    if grep -q '^other-version ' "$differences"; then
        return 0
    fi
    upgrade_copied_add_ons || fail "kubeadm $version cannot upgrade the add-ons: $(tail -n 3 "$output" | tr '\n' ' ')" \
        "fix what it names, then apply again; nothing was changed"
    unnamed=$(_affected_objects "$differences" | while read -r object; do
        _unnamed_losses "$object" "$differences"
    done | sort -u | head -n 20)
    [ -z "$unnamed" ] || fail "kubeadm $version would overwrite settings that the plan does not name: $(echo "$unnamed" | tr '\n' ' ')" \
        "someone has set them since: ${abort_first}plan again; nothing was changed"
}

# This is a function because bash does not apply `!` to a { group } whose redirection has failed.
_compare_copied_objects() {
    load_configuration && (compare_objects)
}

# _affected_objects DIFFERENCES: print RESOURCE/NAME of each object that has a line `lost RESOURCE/NAME/PATH SETTING`.
_affected_objects() {
    sed -n 's,^lost \([^/]*/[^/]*\)/.*,\1,p' "$1" | sort -u
}

# _unnamed_losses OBJECT DIFFERENCES: print the names of the object's settings that were expected to be lost, are indeed missing from
# the upgraded copy, and are not named in the plan.
_unnamed_losses() {
    request_object "$1"
    printf '%s\n' "$answer" | flatten_object | awk -v object="$1" -v names="$lost_names" '
        BEGIN { while ((getline name <names) > 0) named_in_plan[name] = 1 }
        NR == FNR { in_copy[$0] = 1; next }
        $1 == "lost" && index($2, object "/") == 1 && !($2 in named_in_plan) {
            name = $2
            setting = $0
            sub(/^[^ ]* [^ ]* /, "", setting)
            if (!(setting in in_copy)) print name
        }
    ' - "$2"
}
