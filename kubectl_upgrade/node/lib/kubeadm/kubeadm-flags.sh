# The flags that kubeadm sets for this node's kubelet: KUBELET_KUBEADM_ARGS in kubeadm-flags.env.
# That file usually has one line, such as KUBELET_KUBEADM_ARGS="--node-ip=192.0.2.1".

include files kubelet-args systemd-files yaml dropped-gates

flags_file=/var/lib/kubelet/kubeadm-flags.env

# kubeadm_flags FILE: print NAME<tab>VALUE<tab>FILE for each flag in such a file. NAME has no leading dashes. The file is parsed through a
# minimal unit that refers to it.
kubeadm_flags() {
    printf '%s\n' "EnvironmentFile=$1" "ExecStart=kubelet \$KUBELET_KUBEADM_ARGS" | parse_unit | as_flags
}

# has_flag NAME: does this node's kubeadm-flags.env have the flag --NAME?
has_flag() {
    kubeadm_flags "$flags_file" | cut -f 1 | grep -Fxq -e "$1"
}

# edit_flags FILE VARIABLE REMOVED ADDED: in VARIABLE of an environment file, remove the flags that REMOVED names (node-ip), and append
# the arguments in ADDED (--node-ip=192.0.2.1). Fails the action if that is not possible.
edit_flags() {
    with_flags "$@" >/dev/null || fail "cannot change $2 in $1 without changing another setting" \
        "rewrite it as one line, $2=\"--name=value …\", then apply again"
    replace_file "$1" with_flags "$@"
}

# plain_flags FILE: print NAME=VALUE for each flag that kubeadm can read, which excludes those with a space, quote, backslash or $. Of a
# repeated flag, print the last.
plain_flags() {
    kubeadm_flags "$1" | awk -F '\t' '
        { name[NR] = $1; flag[NR] = $1 "=" $2; last[$1] = NR }
        END { for (n = 1; n <= NR; n++) if (last[name[n]] == n && flag[n] !~ /[ "\047\\`$]/) print flag[n] }'
}

# with_plain_flags ROOT FUNCTION ARGUMENT…: run `FUNCTION ARGUMENT…`, where the arguments are a kubeadm command, so that kubeadm cannot
# damage an edited kubeadm-flags.env. Returns its exit code. ROOT is empty, or the copy of the node that FUNCTION runs it in.
#
# kubeadm removes old flags from that file, but only understands one line of --name=value. It fails on a comment, drops or joins flags
# without a value, splits quoted values, and reorders repeated flags. So a plain version is bind-mounted over an edited file, and what
# kubeadm changes in that version is then changed in the real file.
with_plain_flags() {
    local file="$1$flags_file" runner="$2" plain="$UPGRADE_CP_KEEP/plain-flags.env" before after plain_line code
    shift 2
    before=$(plain_flags "$file")
    plain_line="KUBELET_KUBEADM_ARGS=\"$(print_lines "$before" | sed 's/^/--/' | paste -s -d ' ')\""
    if [ ! -f "$file" ] || [ "$(cat "$file")" = "$plain_line" ]; then
        "$runner" "$@"
        return
    fi
    printf '%s\n' "$plain_line" >"$plain" || fail_to_write "$plain"
    # shellcheck disable=SC2016 # the inner shell expands these
    "$runner" unshare --mount --propagation slave /bin/sh -c 'mount --bind "$1" "$2" && shift 2 && exec "$@"' sh "$plain" "$flags_file" "$@"
    code=$?
    # an empty file means that kubeadm could not write it
    [ -s "$plain" ] || return "$code"
    after=$(plain_flags "$plain")
    # $1 becomes the names of the flags that kubeadm has removed or changed, and $2 the flags that it has added or changed.
    set -- "$(print_lines "$before" | grep -Fxv -e "$after" | cut -d = -f 1)" \
        "$(print_lines "$after" | grep -Fxv -e "$before" | sed 's/^/--/')"
    [ -z "$1$2" ] || edit_flags "$file" KUBELET_KUBEADM_ARGS "$1" "$2"
    return "$code"
}

# kubeadm_flag_gates FILE: print the values of all its flags --feature-gates as one.
kubeadm_flag_gates() {
    kubeadm_flags "$1" | awk -F '\t' '$1 == "feature-gates" { print $2 }' | paste -s -d ,
}

# drop_flag_gates ROOT: remove the dropped feature gates from the file. ROOT is empty, or the copy of the node.
drop_flag_gates() {
    local gates
    [ -s "$dropped_gates" ] && gates=$(kubeadm_flag_gates "$1$flags_file") && has_dropped_gates "$gates" || return 0
    gates=$(without_dropped_gates "$gates")
    edit_flags "$1$flags_file" KUBELET_KUBEADM_ARGS feature-gates "${gates:+--feature-gates=$gates}"
    info "dropped removed feature gates from $flags_file"
}

# Add --container-runtime-endpoint to kubeadm-flags.env if only instance-config.yaml has the runtime's socket. Since v1.34, kubeadm keeps
# the socket there and writes it into config.yaml. An earlier kubeadm does neither, and its kubelet would default to containerd.
restore_runtime_flag() {
    local socket
    socket=$(yaml_value /var/lib/kubelet/instance-config.yaml containerRuntimeEndpoint)
    if [ -n "$socket" ] && [ -z "$(yaml_value /var/lib/kubelet/config.yaml containerRuntimeEndpoint)" ]; then
        _restore_flag container-runtime-endpoint "$socket"
    fi
}

# restore_pause_image_flag IMAGE: restore the flag that kubeadm v1.35 removes.
# It stops an earlier kubelet from garbage-collecting the image.
restore_pause_image_flag() {
    [ -z "$1" ] || _restore_flag pod-infra-container-image "$1"
}

# _restore_flag NAME VALUE: add --NAME=VALUE to kubeadm-flags.env, unless it has that flag already.
_restore_flag() {
    if has_flag "$1"; then
        return 0
    fi
    edit_flags "$flags_file" KUBELET_KUBEADM_ARGS '' "--$1=$2"
    info "restored the kubelet flag --$1=$2"
}
