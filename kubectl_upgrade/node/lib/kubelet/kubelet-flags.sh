# Check that a new kubelet accepts this node's flags. A removed flag keeps it from starting, and kubeadm cleans up only its own
# kubeadm-flags.env, not /etc/default/kubelet or a drop-in.

include kubelet-args

# kubelet_accepts_flags KUBELET [SKIPPED_FILE]: run this binary with --help and the flags of each unit, drop-in and environment file
# except SKIPPED_FILE. Prints each file whose flags it rejects, and why. Returns 1 if there is such a file, and 124 after a timeout.
kubelet_accepts_flags() {
    local binary="$1" skipped="${2-}" args result=0 file arg error
    args=$(kubelet_unit_args) ||
        fail "systemd has no readable unit named kubelet on this node" "run the kubelet as a systemd unit, then apply again"
    for file in $(printf '%s\n' "$args" | cut -f 1 | sort -u); do
        [ "$file" != "$skipped" ] || continue
        set --
        while IFS= read -r arg; do
            set -- "$@" "$arg"
        done <<EOF
$(printf '%s\n' "$args" | FILE=$file awk -F '\t' '$1 == ENVIRON["FILE"] { print $2 }')
EOF
        if error=$(with_timeout 30 "$binary" "$@" --help 2>&1 >/dev/null </dev/null); then
            continue
        elif [ "$?" = 124 ]; then
            info "$error"
            return 124
        else
            info "$file: $(printf '%s\n' "$error" | tail -n 1 | sed 's/.*failed to parse kubelet flag: //; s/"$//')"
            result=1
        fi
    done
    return "$result"
}

# fail_for_kubelet_flags VERSION CODE: fail the action because kubelet_accepts_flags has returned this code.
fail_for_kubelet_flags() {
    [ "$2" != 124 ] || fail "the test of the flags with kubelet $1 timed out; nothing was changed" \
        "check the load on this node, then apply again"
    fail "kubelet $1 would not start on this node with the flags above; nothing was changed" \
        "remove the unknown flags from those files, then apply again"
}
