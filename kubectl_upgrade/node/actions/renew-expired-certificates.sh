#!/bin/sh
# Renew the certificates that kubeadm manages on the control plane NODE, and with `kubelet` also its kubelet's, without the API. Then
# restart what reads them only at startup. etcd reads its certificates for each connection, so it keeps running.
# This does not wait for the components, which may need the other control planes.

. "${0%/*}/../lib/action.sh"
include component-processes kubeconfig local-apiserver repair repair-key-type repair-kubelet stale-pods

check_argument NODE "${1-}" "$node_name_pattern"
check_argument KUBELET "${2-kubelet}" kubelet
settle_interrupted_upgrade
make_scratch certificates
pki=$(readlink -f "$(certificates_directory)")
saved=$repair_records/$short_run_id-certificates.tar
serving=
if local_apiserver_is_ready; then
    serving=yes
fi
record_mounted_credentials
if [ -e "$saved" ]; then
    # kubeadm needs the old files, and a power cut may have left one of them empty.
    find "$pki" /etc/kubernetes/*.conf -type f -size 0 | while IFS= read -r file; do
        tar --extract --file "$saved" --directory / "${file#/}"
    done
else
    make_repair_records
    (cd / && tar --create --dereference --file "$saved.new" "${pki#/}" etc/kubernetes/*.conf && commit_file "$saved.new" "$saved") ||
        fail_to_write "$saved"
fi
settings=--cert-dir=$pki
if write_offline_config "$scratch/kubeadm.yaml" "$1" &&
    ! call_api admin.conf "$(kubeconfig_value /etc/kubernetes/admin.conf server)$config_maps/kubeadm-config"; then
    settings=--config=$scratch/kubeadm.yaml
fi
output=$(umask 022 && with_timeout 600 kubeadm certs renew all "$settings" 2>&1 </dev/null) ||
    fail "kubeadm certs renew all: $(printf '%s\n' "$output" | tail -n 3 | one_line)" "$fix_error_above; the old files are in $saved"
find "$pki" /etc/kubernetes/*.conf -type f -exec sync -d {} + || fail_to_write "$pki"
if [ "$#" -gt 1 ]; then
    issue_kubelet_certificate "$1" >"$scratch/pem"
    install_kubelet_certificate "$scratch/pem"
fi

if [ -n "$serving" ]; then
    # shellcheck disable=SC2086 # a list of names
    stop_all_except_etcd $kubernetes_components
else
    for component in $kubernetes_components; do
        pids_of "$component" | xargs -r kill -KILL 2>/dev/null
    done
fi
restart_stale_pods
# This also ends the back-off of components that have been crash-looping.
systemctl restart kubelet || fail "cannot restart the kubelet" "see journalctl -u kubelet on this node, then apply again"
info "renewed the certificates; the old ones are in $saved"
