#!/bin/sh
# Record the values of SETTINGs that kubeadm would overwrite: kubelet/maxPods, kube-apiserver/--v, services/kube-dns/spec.type, or
# daemonsets/kube-proxy/absent. Actions that run kubeadm on this node in this run preserve them. Those after `lost=` may be
# overwritten, and fields of config.yaml after `regenerate=` get kubeadm's values. Feature gates after `drop=` (NodeSwap=true) are
# left out of the new files. Nothing on the node changes.

. "${0%/*}/../lib/action.sh"
include render-manifests kubeadm-objects kept-settings kept-manifests saved-objects render-kubelet dropped-gates kubelet-edits

# Regular expressions for the names of settings: the objects and static pods that may have some, and the settings that are refused.
objects='deployments/coredns|daemonsets/kube-proxy|services/kube-dns|(configmaps|serviceaccounts)/(coredns|kube-proxy)'
objects=$objects'|clusterroles/system:coredns|clusterrolebindings/(system:coredns|kubeadm:node-proxier)'
objects=$objects'|(roles|rolebindings)/kube-proxy'
static_pods='etcd|kube-apiserver|kube-controller-manager|kube-scheduler'
never_kept='.*(\.image|/roleRef.*|/spec\.(selector|clusterIP).*)'
never_kept=$never_kept'|[a-z-]+/(image|command|words|name|namespace|apiVersion|kind|--emulated-version)'
never_kept=$never_kept'|(configmaps|serviceaccounts|[a-z]*role[a-z]*)/.*/absent'

# named PATTERN: print the settings of the objects or components that match, one per line.
named() {
    printf '%s' "$kept" | grep -E "^($1)/"
}

[ "$#" -gt 0 ] || fail "no setting was specified" "plan again"
umask 077
kept=
: >"$lost_names"
: >"$dropped_gates"
: >"$regenerated_fields"
for setting; do
    case $setting in
        drop=*)
            check_argument GATE "$setting" 'drop=[A-Za-z0-9]{1,80}=(true|false)'
            echo "${setting#drop=}" >>"$dropped_gates" || fail_to_write "$dropped_gates"
            continue
            ;;
        regenerate=*)
            check_argument FIELD "$setting" 'regenerate=kubelet/[A-Za-z0-9][A-Za-z0-9._/-]{0,180}'
            echo "${setting#*/}" >>"$regenerated_fields" || fail_to_write "$regenerated_fields"
            continue
            ;;
    esac
    check_argument SETTING "$setting" \
        "((lost=)?($objects)|kubelet)/[A-Za-z0-9][A-Za-z0-9._/-]{0,180}|($static_pods)/[A-Za-z-][A-Za-z0-9._:/-]{0,180}"
    case $setting in
        lost=*)
            echo "${setting#lost=}" >>"$lost_names" || fail_to_write "$lost_names"
            continue
            ;;
    esac
    # No setting matches the pattern `none`, so this fails with the usual message for an invalid argument.
    if echo "$setting" | grep -Exq "$never_kept"; then
        check_argument SETTING "$setting" none
    fi
    kept="$kept$setting
"
done
fields=$(named kubelet | cut -d / -f 2- | kubelet_fields /var/lib/kubelet/config.yaml) || fail_for_kubelet_syntax
# shellcheck disable=SC2046 # a list of words
print_lines "$fields" | json_without_gates $(cat "$dropped_gates") >"$planned_fields" || fail_to_write "$planned_fields"
if [ -n "$fields" ]; then
    # A dry run shows early whether kubeadm keeps them. If it fails, the steps that write the file still verify that.
    find_patches none
    if render_kubelet kubeadm --patches "$all_patches" >"$UPGRADE_CP_KEEP/dry-run.yaml" 2>/dev/null; then
        require_kept_fields "$UPGRADE_CP_KEEP/dry-run.yaml" "nothing was changed"
    fi
fi
record_manifests "$(named "$static_pods")"
found=
if named "$objects" >"$kept_objects.names"; then
    await_apiserver
    found=$({ load_configuration && compare_objects; } 2>"$kept_objects.errors") ||
        fail "cannot compare the objects of CoreDNS and kube-proxy: $(tail -n 3 "$kept_objects.errors" | tr '\n' ' ')" \
            "fix that, then apply again; nothing was changed"
fi
# Keep the differences that the plan names. compare_objects starts each line with its type, and then the setting or the object.
printf '%s\n' "$found" | awk '
    FILENAME == ARGV[1] { named[$0] = 1; next }
    ($1 ~ /^(lost|back)$/ && $2 in named) || ($1 == "absent" && ($2 "/absent") in named)
' "$kept_objects.names" - >"$kept_objects" || fail_to_write "$kept_objects"
# the records have to survive a reboot, after which this action does not run again
find "$UPGRADE_CP_KEEP" -path "$UPGRADE_CP_KEEP/kept-*" | while read -r file; do flush "$file"; done
flush "$dropped_gates" "$regenerated_fields"
flush "$UPGRADE_CP_KEEP"
if [ -n "$kept" ] || [ ! -s "$dropped_gates" ]; then
    info "recorded: $(printf %s "$kept" | tr '\n' ' ')"
fi
if [ -s "$dropped_gates" ]; then
    info "feature gates to drop: $(paste -s -d ' ' "$dropped_gates")"
fi
