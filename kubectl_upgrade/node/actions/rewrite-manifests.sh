#!/bin/sh
# Regenerate the manifests of the API server, controller manager and scheduler from kubeadm-config, with the kubeadm of VERSION
# (v1.37.3), which this control plane runs. Further arguments may be apiserver-grace=SECONDS and
# nudge-kubelet=yes.

. "${0%/*}/../lib/action.sh"
include kubeadm require-version

check_argument VERSION "$1" "v$version_pattern"
check_argument PATCHES "$2" 'none|standard'
version=$1 with_patches=$2
shift 2
read_optional_arguments "$@"

require_kubeadm "$version"
require_control_plane "$version"
kubeadm_upgrade apiserver "$with_patches" none node phase control-plane --certificate-renewal=false --etcd-upgrade=false
for component in $kubernetes_components; do
    [ -z "$(manifest_flag "$component" emulated-version)" ] || fail "$manifests/$component.yaml still has --emulated-version" \
        "remove it from kubeadm-config (kubectl -n kube-system edit cm kubeadm-config) or /etc/kubernetes/patches, then apply again"
done
info "this control plane runs $version without emulation"
