#!/bin/sh
# Remember the values of SETTINGs that kubeadm would take away: kubelet/maxPods, or in the API services/kube-dns/spec.type. Whoever
# runs kubeadm on this node in this run gives them back (lib/kept-settings.sh). Those after `lost=` are given up. Nothing of the
# node changes.

lib=${0%/*}/../lib
. "$lib/action.sh"
include own-apiserver render-manifests kubeadm-objects kept-settings

objects='deployments/coredns|daemonsets/kube-proxy|services/kube-dns|(configmaps|serviceaccounts)/(coredns|kube-proxy)|clusterroles/system:coredns|clusterrolebindings/(system:coredns|kubeadm:node-proxier)|(roles|rolebindings)/kube-proxy'

[ "$#" -gt 0 ] || fail "no setting is named" "plan again"
kept=
: >"$lost_names"
for setting; do
    argument SETTING "$setting" "((lost=)?($objects)|kubelet)/[A-Za-z0-9][A-Za-z0-9._/-]{0,180}"
    case $setting in
        lost=*) echo "${setting#lost=}" >>"$lost_names" ;;
        *.image | */roleRef* | */spec.selector* | */spec.clusterIP*) argument SETTING "$setting" none ;;
        *) kept="$kept$setting
" ;;
    esac
done
umask 077
printf %s "$kept" | sed -n 's,^kubelet/,,p' | kubelet_fields >"$kept_fields" ||
    fail "cannot write $kept_fields" "make room on the disk of this node, then apply again"
if printf %s "$kept" | grep -qv ^kubelet/; then
    said=$kept_objects.said
    { server=$(own_apiserver) && configuration=$(cluster_configuration "$server") && find_endpoint &&
        (compare_all) >"$kept_objects.all"; } 2>"$said" ||
        fail "cannot see what kubeadm would change: $(tail -n 3 "$said" | tr '\n' ' ')" \
            "put that right, then apply again; nothing was changed"
    printf %s "$kept" | awk 'NR == FNR { named[$0] = 1; next } $1 ~ /^(lost|back)$/ && $2 in named' - "$kept_objects.all" >"$kept_objects"
    rm "$kept_objects.all" "$said"
fi
say "remembered: $(printf %s "$kept" | tr '\n' ' ')"
