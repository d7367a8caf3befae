#!/bin/sh
# Remove each FLAG (pod-infra-container-image) from kubeadm-flags.env, as the kubeadm of a skipped minor would have done. The run's
# directory keeps a copy of the file. The kubelet is not restarted.

. "${0%/*}/../lib/action.sh"
include kubeadm-flags

kept_flags=$UPGRADE_CP_KEEP/kubeadm-flags.env
[ "$#" -gt 0 ] || fail "no flag was specified" "plan again"
for flag; do
    check_argument FLAG "$flag" 'pod-infra-container-image'
done

for flag; do
    if ! has_flag "$flag"; then
        info "$flags_file has no --$flag"
        continue
    fi
    [ -e "$kept_flags" ] || save_state kubeadm-flags.env <"$flags_file" || exit 1
    edit_flags "$flags_file" KUBELET_KUBEADM_ARGS "$flag" ''
    info "removed --$flag from $flags_file; the original is $kept_flags"
done
