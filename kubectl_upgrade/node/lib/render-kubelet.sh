# What a kubeadm would write for this node's kubelet.

# on_copy SCRIPT ARGUMENT…: run this text of sh where /tmp, and all that is written to /etc/kubernetes and /var/lib/kubelet, is a
# memory that dies with it. Returns 90 where this node cannot show these folders to a second program.
on_copy() {
    # shellcheck disable=SC2016 # it is the shell inside that sees its variables
    unshare --mount --propagation slave --pid --fork --kill-child /bin/sh -c '
        copy() {
            over=/tmp/$(basename "$1")
            mkdir -p "$over/upper" "$over/work" &&
                mount -t overlay overlay -o "lowerdir=$1,upperdir=$over/upper,workdir=$over/work" "$1"
        }
        mount -t tmpfs -o mode=700 tmpfs /tmp && copy /var/lib/kubelet && copy /etc/kubernetes || exit 90
        script=$1
        shift
        eval "$script"
    ' sh "$@"
}

# render_kubelet KUBEADM [--patches FOLDER]: print the new config.yaml; return 1 after saying why there is none, or 90.
render_kubelet() {
    # shellcheck disable=SC2016
    on_copy '
        kubeadm=$1
        shift
        mkdir /tmp/configuration
        # kubeadm reads the address of the container runtime there
        cp /var/lib/kubelet/instance-config.yaml /var/lib/kubelet/kubeadm-flags.env /tmp/configuration/ 2>/dev/null
        if ! KUBEADM_UPGRADE_DRYRUN_DIR=/tmp/configuration timeout 25 "$kubeadm" upgrade node phase kubelet-config \
            --dry-run "$@" >/tmp/said 2>&1 </dev/null; then
            grep -v "To see the stack trace" /tmp/said | tail -n 3
            exit 1
        fi
        # kubeadm before v1.35 makes a folder of its own
        configuration=$(ls /tmp/configuration/config.yaml /etc/kubernetes/tmp/kubeadm-upgrade-dryrun*/config.yaml \
            2>/dev/null | head -n 1)
        cat "${configuration:-/var/lib/kubelet/config.yaml}"
    ' "$@"
}
