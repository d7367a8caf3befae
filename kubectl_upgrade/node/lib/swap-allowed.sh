# Print what of this node's own files says that the kubelet may start in spite of swap.
swap_allowed() {
    ! grep -qs '^failSwapOn: *false' /var/lib/kubelet/config.yaml || echo "swap-allowed config"
    ! grep -Eqs 'failSwapOn"?: *false' /etc/kubernetes/patches/kubeletconfiguration* || echo "swap-allowed patch"
}
