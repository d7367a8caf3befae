# Find the Kubernetes binaries of this node, which may be outside the usual PATH.

include common probe-cache

# Print the path of the kubelet that systemd would start now. If the unit starts a wrapper, print the running kubelet,
# or else the first one on the PATH, or else the wrapper.
kubelet_binary() {
    cached kubelet-binary _kubelet_binary
}

_kubelet_binary() {
    local unit started running
    unit=$(systemctl show kubelet --property=ExecStart --property=MainPID </dev/null 2>/dev/null)
    # systemctl prints `ExecStart={ path=/usr/bin/kubelet ; argv[]=… }` and `MainPID=1234`.
    started=$(printf '%s\n' "$unit" | sed -n 's/^ExecStart={ path=\([^ ;]*\) ;.*/\1/p' | tail -n 1)
    if [ "${started##*/}" = kubelet ] && [ "$(head -c 2 "$started" 2>/dev/null)" != '#!' ]; then
        echo "$started"
        return
    fi
    running=$(readlink "/proc/$(printf '%s\n' "$unit" | sed -n 's/^MainPID=//p')/exe")
    running=${running%' (deleted)'}
    if [ "${running##*/}" = kubelet ]; then
        echo "$running"
    elif ! command -v kubelet; then
        [ -n "$started" ] && echo "$started"
    fi
}

# Print the version of the running kubelet, such as `Kubernetes v1.35.4`. Returns 1 if none is running.
running_kubelet() {
    local running
    running=/proc/$(kubelet_property MainPID)/exe
    # the unit's main process may be a wrapper, which must not be run
    case $(readlink "$running") in */kubelet | */kubelet' (deleted)') ;; *) return 1 ;; esac
    "$running" --version 2>/dev/null </dev/null
}

# Print the version of the installed kubeadm, such as v1.35.4. Returns 124 after a timeout.
kubeadm_version() {
    cached kubeadm-version run_go 10 kubeadm version -o short
}

# is_kubelet_wrapper FILE: is it a wrapper script from kubelet_binary? Never run one, as it might start a kubelet.
is_kubelet_wrapper() {
    [ "${1##*/}" != kubelet ] && [ "$(head -c 2 "$1" 2>/dev/null)" = '#!' ]
}

# kubeadm and kubectl may be next to the kubelet; earlier directories of the PATH take precedence
kubelet_on_disk=$(kubelet_binary) && PATH=$PATH:${kubelet_on_disk%/*}
unset kubelet_on_disk
