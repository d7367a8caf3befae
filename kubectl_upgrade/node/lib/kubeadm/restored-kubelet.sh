# Carry the manual edits that were made since a backup over to the kubelet's files from that backup.

include kubeadm-flags kubelet-args kubelet-edits

# keep_kubelet_edits ROOT: apply the node's current edits to config.yaml and kubeadm-flags.env below ROOT, the directory that the backup
# was extracted to. A file without such edits is not changed.
keep_kubelet_edits() {
    [ ! -e "$1$kubeadm_kubelet_config" ] || _keep_edited_fields "$1$kubeadm_kubelet_config"
    if [ -e "$1$flags_file" ] && [ -e "$flags_file" ]; then
        _keep_edited_flags "$1$flags_file"
    fi
}

# _keep_edited_fields FILE: give the backup's config.yaml the current values of the edited fields. If any differs, the file is rewritten
# as sorted lines `NAME: JSON`. In the awk program, the later line for a name wins, and null deletes the field.
_keep_edited_fields() {
    local saved
    find_kubelet_edits
    [ "$(cut -d : -f 1 "$kept_fields" | kubelet_fields "$1")" != "$(cat "$kept_fields")" ] || return 0
    saved=$(all_kubelet_fields "$1") || fail "cannot read config.yaml in the backup, which uses unsupported YAML syntax" \
        "undo your edits of $kubeadm_kubelet_config, then apply again, and repeat them after the rollback"
    printf '%s\n' "$saved" | cat - "$kept_fields" |
        awk '{ line[$1] = $0 } END { for (name in line) if (line[name] != name " null") print line[name] }' | sort >"$1" ||
        fail_to_write "$1"
}

# the flags that an upgrade removes from kubeadm-flags.env
_removed_by_upgrades='container-runtime|container-runtime-endpoint|pod-infra-container-image'

# _own_flags FILE: print the flags that an upgrade never changes.
_own_flags() {
    kubeadm_flags "$1" | cut -f 1,2 | grep -Ev "^($_removed_by_upgrades|feature-gates)	"
}

# _keep_edited_flags FILE: if the node's kubeadm-flags.env has been edited since the backup, overwrite FILE, the backup's version, with
# it. Then restore the backup's values of the flags that an upgrade removes, and of --feature-gates unless a gate has been added or
# changed since.
_keep_edited_flags() {
    local new_gates names="$_removed_by_upgrades" restored
    new_gates=$(kubeadm_flag_gates "$flags_file" | tr , '\n' | grep . | grep -Fxv -e "$(kubeadm_flag_gates "$1" | tr , '\n')")
    if [ -z "$new_gates" ] && [ "$(_own_flags "$1" | sort)" = "$(_own_flags "$flags_file" | sort)" ]; then
        return 0
    fi
    [ -n "$new_gates" ] || names="$names|feature-gates"
    restored=$(plain_flags "$1" | grep -E "^($names)=")
    cat "$flags_file" >"$1" || fail_to_write "$1"
    [ -z "$restored" ] ||
        edit_flags "$1" KUBELET_KUBEADM_ARGS "$(echo "$restored" | cut -d = -f 1)" "$(echo "$restored" | sed 's/^/--/')"
    info "$flags_file keeps the edits that were made since the backup"
}
