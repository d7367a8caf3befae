# In the trial, let the new kubeadm upgrade the add-ons of the copy, and check which of the operator's settings are gone then.
# `trial_dir` is the trial's directory (trial-stages.sh), and the action sets `version` to the version that is tried.

include find-kubeadm render-manifests kept-settings kubeadm-objects render-kubelet

# Fail if a setting is lost that the plan does not name: someone has set it since the plan was made. Meanwhile, `server` is the
# URL of the trial's API server.
check_kept_settings() {
    local differences="$trial_dir/differences" output="$trial_dir/kubeadm-output" server="$url" object unnamed phase
    { load_configuration && (compare_objects); } >"$differences" 2>"$output" ||
        { report_not_tried "only its check of the add-on settings that kubeadm overwrites: $(tail -n 1 "$output")" && return; }
    # a kubeadm of another version also reports its own changes
    grep -q '^lost ' "$differences" && ! grep -q '^other-version ' "$differences" || return 0
    find_kubeadm "$version"
    phase=$(add_on_phase)
    [ -n "$phase" ] && has_add_on_phases "$kubeadm" || return 0
    # shellcheck disable=SC2016 # the inner shell expands these variables
    run_on_overlay 'env -u KUBECONFIG "$@" </dev/null' "$kubeadm" upgrade apply phase addon "$phase" "$version" >"$output" 2>&1 ||
        fail "kubeadm $version cannot upgrade the add-ons: $(tail -n 3 "$output" | tr '\n' ' ')" \
            "fix what it names, then apply again; nothing was changed"
    restore_kept_objects >/dev/null
    unnamed=$(sed -n 's,^lost \([^/]*/[^/]*\)/.*,\1,p' "$differences" | sort -u | while read -r object; do
        request_object "$object"
        printf '%s\n' "$answer" | flatten_object | awk -v object="$object" -v names="$lost_names" '
            BEGIN { while ((getline name <names) > 0) named[name] = 1 }
            NR == FNR { there[$0] = 1; next }
            $1 == "lost" && index($2, object "/") == 1 && !($2 in named) {
                name = $2
                sub(/^[^ ]* [^ ]* /, "")
                if (!($0 in there)) print name
            }
        ' - "$differences"
    done | sort -u | head -n 20)
    [ -z "$unnamed" ] || fail "kubeadm $version would overwrite settings that the plan does not name: $(echo "$unnamed" | tr '\n' ' ')" \
        "someone has set them since: end this run with 'kubectl upgrade-cp abort' and plan again; nothing was changed"
}
