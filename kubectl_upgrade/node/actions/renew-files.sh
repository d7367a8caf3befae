#!/bin/sh
# Regenerate files of this node with the installed kubeadm, and restart what reads them, once. PATCHES is none or standard. A FILE
# is `kubelet` (its configuration), `certificates` (all that kubeadm manages), `names` (the API server's certificate, with the
# names that kubeadm-config adds), or a manifest with its reviewed hash: kube-apiserver=sha256:…. If a component does not become
# ready, all files are restored.
# With hold-connections, clients wait for the API server instead of being refused.

. "${0%/*}/../lib/action.sh"
include one-restart node-copy

check_argument PATCHES "$1" 'none|standard'
with_patches=$1
shift
[ "$#" -gt 0 ] || fail "no file was specified" "plan again"
for file; do
    check_argument FILE "$file" "kubelet|certificates|names|hold-connections|$reviewed_pattern"
    case $file in *=*) reviewed="$reviewed $file" ;; hold-connections) hold=yes ;; esac
done

# is_named FILE
is_named() {
    case " $files " in *" $1 "*) ;; *) return 1 ;; esac
}

files=$*
kubeadm=kubeadm
version=$(kubeadm version -o short 2>&1 </dev/null) ||
    fail "kubeadm on this node does not print its version: $version" "install kubeadm on this node, then apply again"
recover_exchange
begin_node_copy
[ -z "$reviewed" ] || write_manifests "$version" "$node_copy$manifests"
if is_named kubelet; then
    renew_kubelet_settings "$with_patches"
fi
if is_named names; then
    renew_apiserver_names "$version"
fi
if is_named certificates; then
    renew_certificates
fi
finish_node_copy
replace_files "$node_copy"
