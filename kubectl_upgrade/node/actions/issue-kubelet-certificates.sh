#!/bin/sh
# Issue client certificates for kubelets. The client sends the names of the nodes, one per line, and gets a line `NAME BASE64` for each.

. "${0%/*}/../lib/action.sh"
include repair-kubelet

make_scratch certificates
receive_message "$scratch/names"
(
    while read -r name; do
        check_argument NODE "$name" "$node_name_pattern"
        issue_kubelet_certificate "$name" >"$scratch/pem"
        echo "$name $(base64 -w 0 "$scratch/pem")" >&3
        info "issued a certificate for the kubelet of $name"
    done
) <"$scratch/names" 3>"$scratch/issued"
code=$?
send_reply <"$scratch/issued"
exit "$code"
