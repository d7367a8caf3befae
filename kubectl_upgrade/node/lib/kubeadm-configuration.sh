# Which configuration a kubeadm reads: 1.30 refuses v1beta4, and later ones drop old versions.

# configuration_version KUBEADM: print the apiVersion in which it writes its own defaults.
configuration_version() {
    "$1" config print init-defaults 2>/dev/null </dev/null |
        sed -n 's/^apiVersion: *\(kubeadm\.k8s\.io\/v[0-9a-z]*\)$/\1/p' | head -n 1
}
