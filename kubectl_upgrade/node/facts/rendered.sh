#!/bin/sh
# Print the manifests of kubeadm's static pods on this node, and what the kubeadm that is installed here would write in their
# place now, from kubeadm-config and this node's patches.

include certificates-folder own-apiserver render-manifests

# of a manifest; kubeadm's own have 4000
most_bytes=20000

refuse() {
    echo "$1" >&2
    exit 1
}

unread_proxies() {
    printf '%s\n' "$environment" | grep -i '^[a-z_]*_proxy=' | grep -ivE '^[a-z_]*_proxy=([^ $][^ ]*)?$' | sed 's/=.*//; s/^/unread /'
}

# Why there is nothing to compare with, though nothing is wrong.
hindrance() {
    local folder
    # it writes them elsewhere
    case $kubeadm in v1.[0-9].* | v1.[12][0-9].* | v1.3[01].*)
        echo "kubeadm before v1.32 does not say what it would write"
        return
        ;;
    esac
    folder=$(certificates_folder)
    # ValidateKubeconfigsForExternalCA wants a super-admin.conf, which joined control planes never had
    [ ! -f "$folder/ca.crt" ] || [ -f "$folder/ca.key" ] || echo "kubeadm's dry run wants the key of the cluster's CA"
}

# What there is. It is printed last: no manifest shall stand beside a reason why it could not be compared.
said() {
    local component file
    echo "kubeadm $kubeadm"
    echo "cluster $cluster"
    for component in etcd kube-apiserver kube-controller-manager kube-scheduler; do
        file=/etc/kubernetes/manifests/$component.yaml
        [ -f "$file" ] || continue
        [ "$(wc -c <"$file")" -le "$most_bytes" ] || refuse "$file has more than $most_bytes bytes"
        echo "manifest $component $(base64 -w 0 "$file")"
    done
}

server=$(own_apiserver) || exit 1
configuration=$(cluster_configuration "$server") || refuse "the ConfigMap kubeadm-config could not be read"
cluster=$(printf '%s\n' "$configuration" | sed -n "s/^kubernetesVersion: *[\"']\{0,1\}\(v[0-9A-Za-z.+-]*\).*/\1/p" | head -n 1)
[ -n "$cluster" ] || refuse "no kubernetesVersion can be read in the ConfigMap kubeadm-config"
kubeadm=$(timeout 10 kubeadm version -o short </dev/null) || refuse "kubeadm does not say its version"
said=$(said) || exit 1
hindrance=$(hindrance)
if [ -n "$hindrance" ]; then
    printf '%s\n' "$said" "skipped $hindrance"
    exit 0
fi
# another kubeadm writes others: nothing could be learnt of that
if [ "$kubeadm" != "$cluster" ]; then
    printf '%s\n' "$said"
    exit 0
fi
if printf '%s\n' "$configuration" | grep -q 'RootlessControlPlane: *true'; then
    refuse "kubeadm's dry run leaves out what its feature gate RootlessControlPlane adds"
fi
find_endpoint || exit 1
environment=$(timeout 3 systemctl show-environment 2>/dev/null </dev/null)
rendered=$(render kubeadm "$(proxies)") || refuse "kubeadm $kubeadm cannot render the manifests of this node"
printf '%s\n' "$said" "$rendered"
unread_proxies
