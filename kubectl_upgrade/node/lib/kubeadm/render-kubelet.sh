# Let kubeadm generate this node's kubelet configuration without changing the node.

include read-only-systemctl time-limits

# run_on_overlay SCRIPT ARGUMENT…: run the shell code SCRIPT with a private /tmp, in-memory overlays on /etc/kubernetes and
# /var/lib/kubelet, and a systemctl that only answers queries. Returns its exit code, or 90 if this node cannot mount them.
run_on_overlay() {
    # shellcheck disable=SC2016 # the inner shell expands these
    unshare --mount --propagation slave /bin/sh -c "$read_only_systemctl"'
        copy() {
            over=/tmp/$(basename "$1")
            mkdir -p "$over/upper" "$over/work" &&
                mount -t overlay overlay -o "lowerdir=$1,upperdir=$over/upper,workdir=$over/work" "$1"
        }
        mount -t tmpfs -o mode=700 tmpfs /tmp && copy /var/lib/kubelet && copy /etc/kubernetes &&
            use_read_only_systemctl /tmp/bin || exit 90
        script=$1
        shift
        eval "$script"
    ' sh "$@"
}

# render_kubelet KUBEADM [--patches DIRECTORY]: print the new config.yaml. After a failure, print kubeadm's last lines instead.
# Returns 124 after a timeout, and 90 like run_on_overlay.
render_kubelet() {
    # shellcheck disable=SC2016
    run_on_overlay '
        kubeadm=$1
        shift
        mkdir /tmp/configuration
        # kubeadm reads the runtime endpoint from these
        cp /var/lib/kubelet/instance-config.yaml /var/lib/kubelet/kubeadm-flags.env /tmp/configuration/ 2>/dev/null
        export GOGC=400 GOMAXPROCS=1 # saves CPU time in such a short run
        KUBEADM_UPGRADE_DRYRUN_DIR=/tmp/configuration timeout -k 1 "$((25 * SLOWNESS))" "$kubeadm" upgrade node phase kubelet-config \
            --dry-run "$@" >/tmp/said 2>&1 </dev/null
        code=$?
        if [ "$code" != 0 ]; then
            grep -v "To see the stack trace" /tmp/said | tail -n 3
            exit "$code"
        fi
        # kubeadm before v1.35 creates its own directory
        configuration=$(ls /tmp/configuration/config.yaml /etc/kubernetes/tmp/kubeadm-upgrade-dryrun*/config.yaml \
            2>/dev/null | head -n 1)
        cat "${configuration:-/var/lib/kubelet/config.yaml}"
    ' "$@"
    report_timeout "$?" 25 kubeadm 2>&1
}
