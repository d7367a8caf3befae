# What every action does immediately before it stops this node's etcd member or API server.

include etcd-quorum etcd-leader virtual-ip-resume virtual-ip-move

# Check the quorum, then move the virtual IP and etcd's leadership to another node. An API server is useless without its etcd
# member, which is why the virtual IP moves. Returns 1 if etcd must keep running; the caller then calls fail_for_quorum.
before_etcd_stops() {
    quorum_holds || return 1
    move_virtual_ip
    # This file exists if the virtual IP was moved. That takes seconds, so check again.
    if [ -e "$suspended" ]; then
        quorum_holds || return 1
    fi
    transfer_leadership
}

# Does a restart of the kubelet leave the static pods alone? A kubelet of another minor recreates them.
kubelet_keeps_static_pods() {
    local running on_disk
    running=$(running_kubelet)
    on_disk=$("$(kubelet_binary)" --version 2>/dev/null </dev/null)
    [ -n "$running" ] && [ "${running%.*}" = "${on_disk%.*}" ]
}
