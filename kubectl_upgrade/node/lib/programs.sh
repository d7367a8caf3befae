# Where the programs of Kubernetes lie on this node. Those that are no packages may be off every usual path.

# Print the path of the kubelet that systemd would start now. Where its unit starts a script or another program, that is
# not run, because it might start a kubelet: then print the kubelet that runs, else the first one on the PATH.
kubelet_program() {
    local unit started running
    unit=$(systemctl show kubelet --property=ExecStart --property=MainPID </dev/null 2>/dev/null)
    started=$(printf '%s\n' "$unit" | sed -n 's/^ExecStart={ path=\([^ ;]*\) ;.*/\1/p' | tail -n 1)
    if [ "${started##*/}" = kubelet ] && [ "$(head -c 2 "$started" 2>/dev/null)" != '#!' ]; then
        echo "$started"
        return
    fi
    running=$(readlink "/proc/$(printf '%s\n' "$unit" | sed -n 's/^MainPID=//p')/exe")
    running=${running%' (deleted)'}
    if [ "${running##*/}" = kubelet ]; then
        echo "$running"
    else
        command -v kubelet || { [ -n "$started" ] && echo "$started"; }
    fi
}

# Print what the kubelet that runs says of itself, `Kubernetes v1.35.4`; 1 when none runs.
running_kubelet() {
    local running
    running=/proc/$(systemctl show kubelet --property=MainPID --value </dev/null)/exe
    # never run another program that the unit may have started
    case $(readlink "$running") in */kubelet | */kubelet' (deleted)') ;; *) return 1 ;; esac
    "$running" --version 2>/dev/null </dev/null
}

# starts_one FILE: is it a script of another name, which kubelet_program prints when no kubelet runs or is on the PATH?
starts_one() {
    [ "${1##*/}" != kubelet ] && [ "$(head -c 2 "$1" 2>/dev/null)" = '#!' ]
}

# kubeadm and kubectl may lie beside it; whatever comes earlier on the PATH wins
beside=$(kubelet_program) && PATH=$PATH:${beside%/*}
